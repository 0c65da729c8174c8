import type * as Resvg from '@resvg/resvg-js';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { FONT_FAMILY } from './svg.js';

const load = createRequire(import.meta.url);
/** The PNG packages are development dependencies, because they take 16 MB and a server needs neither. */
const RASTERIZER = '@resvg/resvg-js';
const FONTS = 'dejavu-fonts-ttf';
export const PNG_PACKAGES = `${RASTERIZER} ${FONTS}`;

/** Font files of the font package. Headless machines often have no fonts, and text would silently disappear. */
const FILES = ['DejaVuSans.ttf', 'DejaVuSans-Bold.ttf'];

/** Converts an SVG document to a PNG of the same size, using the packaged font. */
export type Rasterizer = (svg: string) => Buffer;

/** Loads the rasterizer; returns null if its packages are not installed. */
export function loadRasterizer(): Rasterizer | null {
  let directory: string;
  let resvg: typeof Resvg;
  try {
    directory = join(dirname(load.resolve(`${FONTS}/package.json`)), 'ttf');
    resvg = load(RASTERIZER) as typeof resvg;
  } catch {
    return null;
  }
  const font = {
    loadSystemFonts: false,
    fontFiles: FILES.map((file) => join(directory, file)),
    defaultFontFamily: FONT_FAMILY,
  };
  return (svg) => new resvg.Resvg(svg, { font, background: '#ffffff' }).render().asPng();
}
