// The size of text in UTF-8, for the code that also runs in edge runtimes, which may lack Buffer.

export function utf8Length(text: string): number {
  return globalThis.Buffer?.byteLength(text) ?? new TextEncoder().encode(text).length;
}
