import t from 'tap';
import { layOutRing } from '../../../src/ui/components/ring-layout.js';

function replicas(count: number, regions: number): readonly { readonly id: string; readonly region: string | null }[] {
  return Array.from({ length: count }, (_, at) => ({
    id: `n${at}`,
    region: regions === 0 ? null : `r${at % regions}`,
  }));
}

t.test('cards stay within the diagram and apart, or there is no ring', async (t) => {
  const wrong: string[] = [];
  for (const width of [270, 317, 480, 660, 1100]) {
    for (let count = 1; count <= 13; count++) {
      for (const regions of [0, 1, 2, 3, count]) {
        const ring = layOutRing(replicas(count, regions), width);
        if (ring === null) continue;
        const { card, centers, height } = ring;
        const points = [...centers.values()];
        const isInside = points.every(
          ({ x, y }) => Math.min(x, width - x) >= card.width / 2 && Math.min(y, height - y) >= card.height / 2,
        );
        const isApart = points.every((one) =>
          points.every(
            (other) =>
              one === other || Math.abs(one.x - other.x) >= card.width || Math.abs(one.y - other.y) >= card.height,
          ),
        );
        if (!isInside || !isApart || centers.size !== count) wrong.push(`${count} in ${regions} regions at ${width}`);
      }
    }
  }
  t.strictSame(wrong, []);
});

t.test('common clusters get a ring, and large ones do not', async (t) => {
  for (const [count, regions, width] of [
    [1, 0, 317],
    [3, 3, 317],
    [3, 1, 317],
    [5, 0, 660],
    [5, 3, 660],
    [6, 3, 660],
    [9, 3, 660],
  ] as const) {
    t.equal(
      layOutRing(replicas(count, regions), width)?.regions.length,
      regions,
      `${count} in ${regions} regions at ${width}`,
    );
  }
  t.equal(layOutRing(replicas(100, 4), 2000), null);
});
