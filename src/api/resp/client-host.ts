/** The host part of a result of `addressText`. */
export function hostIn(address: string): string {
  return address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
}
