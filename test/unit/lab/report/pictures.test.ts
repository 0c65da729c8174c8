import { readdirSync, readFileSync } from 'node:fs';
import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import {
  enginesPicture,
  PICTURE,
  quorumPicture,
  replicasPicture,
  valueSizesPicture,
} from '../../../../src/lab/report/pictures.js';
import { loadRasterizer } from '../../../../src/lab/report/plot/png.js';
import { drawPictures } from '../../../../src/lab/report/run.js';
import { FONT_PX_MIN, widthOf } from '../../../../src/lab/report/plot/svg.js';
import { containing } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { enginesReport, figures, quorumReport, quorumRow, replicationReport } from './reports.js';

const PNG_SIGNATURE = '89504e470d0a1a0a';
const renderPng = assertDefined(loadRasterizer() ?? undefined, 'a checkout has the packages for it');

interface Label {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly size: number;
  readonly content: string;
}

/** Every text of the picture, as the place that it takes. */
function labelsOf(svg: string): Label[] {
  return [...svg.matchAll(/<text ([^>]*)>([^<]*)<\/text>/g)].map(([, attributes = '', content = '']) => {
    const attribute = (name: string): string => new RegExp(` ?\\b${name}="([^"]*)"`).exec(attributes)?.[1] ?? '';
    const [x, y, size] = [Number(attribute('x')), Number(attribute('y')), Number(attribute('font-size'))];
    // A sixth less than the estimate, which is on the large side.
    const length = widthOf(content, size) / 1.1;
    const anchor = attribute('text-anchor');
    const before = anchor === 'end' ? length : anchor === 'middle' ? length / 2 : 0;
    const turned = attribute('transform') !== '';
    return turned
      ? { x: x - size, y: y - length / 2, width: size, height: length, size, content }
      : { x: x - before, y: y - size * 0.8, width: length, height: size, size, content };
  });
}

function overlap(a: Label, b: Label): boolean {
  return a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;
}

const pictures = {
  quorums: quorumPicture(quorumReport()),
  'unknown delays': quorumPicture(
    quorumReport({
      cluster: { ...quorumReport().cluster, delaysMs: null },
      quorums: [1, 2, 3].map((each) => quorumRow(each, { expectedMs: null, expectedP50Ms: null, deviation: null })),
    }),
  ),
  'a quorum that nothing reached': quorumPicture(
    quorumReport({ quorums: [quorumRow(1), quorumRow(2, { sequential: figures(null), concurrent: figures(null) })] }),
  ),
  'a busy machine': quorumPicture(
    quorumReport({
      quorums: [1, 2, 3, 4, 5].map((each) => quorumRow(each, { concurrent: figures(900, { invalid: ['busy'] }) })),
    }),
  ),
  engines: enginesPicture(enginesReport()),
  'engines, not valid': enginesPicture(enginesReport(['the generator was busy'])),
  replicas: replicasPicture(replicationReport()),
  'replicas, not valid': replicasPicture(replicationReport(['the generator was busy'])),
  'value sizes': valueSizesPicture(replicationReport(['only seven replicas were busy'])),
};

for (const [name, svg] of Object.entries(pictures)) {
  t.test(`${name}: legible, within the picture, nothing on top of another`, async (t) => {
    const labels = labelsOf(svg);
    t.ok(labels.length > 15, `${labels.length} texts`);
    for (const [at, label] of labels.entries()) {
      t.ok(label.size >= FONT_PX_MIN, `${label.content}: ${label.size} px`);
      const inside = label.x >= 0 && label.x + label.width <= PICTURE.width;
      t.ok(inside && label.y >= 0 && label.y + label.height <= PICTURE.height, `${label.content} is within`);
      const hidden = labels.slice(at + 1).filter((other) => overlap(label, other));
      t.strictSame(
        hidden.map(({ content }) => content),
        [],
        `${label.content} stands alone`,
      );
    }
    t.notMatch(svg, /NaN|Infinity|undefined|null/);
  });

  t.test(`${name}: a PNG of its size, with letters`, async (t) => {
    const png = renderPng(svg);
    t.equal(png.subarray(0, 8).toString('hex'), PNG_SIGNATURE);
    t.strictSame([png.readUInt32BE(16), png.readUInt32BE(20)], [PICTURE.width, PICTURE.height]);
    t.ok(png.length < 150 * 1024, `${png.length} bytes`);
    const without = renderPng(svg.replaceAll(/<text .*?<\/text>/g, ''));
    t.ok(png.length > without.length * 1.5, 'text is drawn, on a machine without fonts as well');
  });
}

t.test('pictures are SVG where the packages for PNG are not installed, and say so', async (t) => {
  const folder = testDirectory(t);
  const lines: string[] = [];
  const summary = { schemaVersion: 1, quorum: quorumReport(), engines: enginesReport() } as const;
  drawPictures(folder, summary, (line) => lines.push(line), null);
  t.strictSame(readdirSync(folder).sort(), ['engines.svg', 'quorum_vs_latency.svg']);
  t.equal(readFileSync(`${folder}/engines.svg`, 'utf8'), pictures.engines);
  t.matchStrict(lines, [/wrote .*quorum_vs_latency\.svg/, /wrote .*engines\.svg/, /PNG .*npm install .*resvg/]);
});

t.test('figures have units, and the caption says where they come from', async (t) => {
  t.matchStrict(pictures.quorums, containing('write latency (ms)'));
  t.matchStrict(pictures.quorums, containing('uniform from 5 to 50 ms'));
  t.matchStrict(pictures.quorums, containing('the expected line applies only to these'));
  t.matchStrict(pictures.quorums, containing('0123456-dirty'));
  t.matchStrict(pictures['unknown delays'], containing('Follower delays: not known'));
  t.notMatch(pictures['unknown delays'], 'expected sequential mean');
  t.matchStrict(pictures.engines, containing('writes per second'));
  t.matchStrict(pictures.engines, containing('latency (ms)'));
  t.matchStrict(pictures.engines, containing('W = 1 of its followers'));
  t.notMatch(pictures.engines, 'not valid');
  t.matchStrict(pictures['engines, not valid'], containing('not valid'));
});

t.test('a machine that was busy with other work is said to have been', async (t) => {
  t.notMatch(pictures.quorums, 'BUSY');
  t.matchStrict(quorumPicture(quorumReport({ loadBefore: 40 })), containing('BUSY'));
});

t.test('every figure can be read, and how far the sequential means are from the formula', async (t) => {
  const words = (svg: string): string => svg.replaceAll(/<[^>]*>/g, ' ').replaceAll(/\s+/g, ' ');
  const picture = words(pictures.quorums);
  t.matchStrict(picture, containing('expected mean, no overhead 12.5 20.0 27.5 35.0 42.5'));
  t.matchStrict(picture, containing('sequential writes: mean 14.5 22.0 29.5 37.0 44.5 p50 '));
  t.matchStrict(picture, containing('mean without delays 1.9 1.9 1.9 1.9 1.9'));
  t.matchStrict(picture, containing('mean minus expected 2.0 2.0'));
  t.matchStrict(picture, containing('sampling error, 95 % ± 0.9 ± 1.4'));
  t.matchStrict(picture, containing('100 concurrent writes: mean 16.3 26.0 35.8 45.5 55.3 p50 '));
  t.matchStrict(
    picture,
    containing('Net of overhead (the mean without delays), their mean is within 5 % of the expected value at every W.'),
  );
  const { deviation } = quorumRow(2);
  t.ok(deviation);
  if (deviation === null) return;
  const far = quorumRow(2, { deviation: { ...deviation, within5PercentAndOverhead: false } });
  const other = words(quorumPicture(quorumReport({ quorums: [quorumRow(1), far] })));
  t.matchStrict(other, containing('at W = 1; NOT within 5 % of the expected value at W = 2.'));
  t.notMatch(words(pictures['unknown delays']), 'sampling error', 'where nothing is expected');
});

t.test('invalid figures get a banner and no verdict, and a high curve does not flatten the other', async (t) => {
  const svg = pictures['a busy machine'];
  const banner = labelsOf(svg).find(({ content }) => content.startsWith('NOT VALID at W = 1, 2, 3, 4, 5'));
  t.ok(banner !== undefined && banner.y < 120 && banner.size > FONT_PX_MIN);
  t.notMatch(svg, 'within 5 %');
  const heights = [...svg.matchAll(/<circle cx="[^"]*" cy="([^"]*)"/g)].slice(0, 5).map(([, y]) => Number(y));
  t.ok(
    Math.max(...heights) - Math.min(...heights) > 50,
    `the means of one write at a time are at ${heights.join(', ')}`,
  );
  t.notMatch(pictures.quorums, /NOT VALID|logarithmic/);
});

t.test('the title says whether a chart shows invalid figures', async (t) => {
  const marked = Object.entries(pictures).filter(([, svg]) => labelsOf(svg)[0]?.content.endsWith('(NOT VALID)'));
  t.strictSame(
    marked.map(([name]) => name),
    ['a busy machine', 'engines, not valid', 'replicas, not valid'],
  );
});

t.test('what went wrong is in the picture', async (t) => {
  const followers = [
    { id: 'f1', inSync: false, comparedBy: 'values', mismatchedKeys: ['a'], mismatches: 1, error: null } as const,
  ];
  const rows = [
    quorumRow(1),
    quorumRow(2, {
      concurrent: figures(3, { failed: 2, unknown: 1 }),
      parity: { inSync: false, keys: 100, followers },
    }),
  ];
  const svg = quorumPicture(quorumReport({ quorums: rows }));
  const words = svg.replaceAll(/<[^>]*>/g, ' ').replaceAll(/\s+/g, ' ');
  t.matchStrict(words, /3 writes failed or have an unknown outcome/);
  t.matchStrict(words, /followers DIFFERED after W = 2/);
});
