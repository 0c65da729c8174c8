import { readFileSync } from 'node:fs';
import { KvorumError } from '../../../base/errors/error.js';
import { decodeText } from '../../../base/text-encoding.js';
import type { Plan } from './plan.js';
import { checkPlan } from './schema.js';

/** A plan with a description: the format of saved failures and of test/regressions. */
export interface PlanFile {
  readonly about: string;
  readonly plan: Plan;
}

export function formatPlanFile({ about, plan }: PlanFile): string {
  return `${JSON.stringify({ about, plan }, null, 2)}\n`;
}

/** Reads a plan file. Throws `usage` if it is missing or invalid. */
export function loadPlanFile(path: string): PlanFile {
  let value: unknown;
  try {
    value = JSON.parse(decodeText(readFileSync(path)));
  } catch (error) {
    throw new KvorumError('usage', `${path}: ${(error as Error).message}`, { cause: error });
  }
  const { about, plan } = (value ?? {}) as Partial<Record<string, unknown>>;
  return { about: typeof about === 'string' ? about : '', plan: checkPlan(plan) };
}
