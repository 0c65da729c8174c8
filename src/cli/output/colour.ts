import { WriteStream } from 'node:tty';
import { styleText } from 'node:util';
import { PLAIN, type Palette } from '../../config/diagnostics.js';

/** The stream has been checked already. Node.js 20.15 ignores the option, and checks none. */
const UNCHECKED = { validateStream: false };

const COLOURED: Palette = {
  error: (text) => styleText('red', text, UNCHECKED),
  warning: (text) => styleText('yellow', text, UNCHECKED),
  faint: (text) => styleText('dim', text, UNCHECKED),
};

/** The palette for diagnostics on a stream, by Node.js's rules for NO_COLOR, FORCE_COLOR and TERM. Nothing is shown by colour alone. */
export function paletteFor({ isTTY }: { readonly isTTY?: boolean }, env: NodeJS.ProcessEnv = process.env): Palette {
  return (isTTY === true || 'FORCE_COLOR' in env) && WriteStream.prototype.hasColors(env) ? COLOURED : PLAIN;
}
