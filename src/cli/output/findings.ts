import type { Findings } from '../../transfer/shared/findings.js';

export function printFindings(findings: Findings): void {
  for (const line of findings.takeReport()) process.stderr.write(`${line}\n`);
}
