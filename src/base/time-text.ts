/** Times in ISO 8601, as options such as --at take them. */

export function utcText(ms: number): string {
  return new Date(ms).toISOString();
}

/** A time in the local zone, with the offset of that zone. */
export function localText(ms: number): string {
  const minutes = -new Date(ms).getTimezoneOffset();
  if (minutes === 0) return utcText(ms);
  const offset = utcText(Math.abs(minutes) * 60_000).slice(11, 16);
  return `${utcText(ms + minutes * 60_000).slice(0, -1)}${minutes < 0 ? '-' : '+'}${offset}`;
}
