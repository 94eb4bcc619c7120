export const utf8 = (text: string) => new TextEncoder().encode(text);

export function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  return new Uint8Array(binary.length).map((_, i) => binary.charCodeAt(i));
}

export function toBase64(data: Uint8Array): string {
  let binary = "";
  for (let at = 0; at < data.length; at += 8192) binary += String.fromCharCode(...data.subarray(at, at + 8192));
  return btoa(binary);
}

/** Null unless the data is UTF-8. With `partial`, it may end within a character. */
export function decode(data: Uint8Array, partial = false): string | null {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data, { stream: partial });
  } catch {
    return null;
  }
}

export const hex = (data: Uint8Array) => Array.from(data, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

export function hexDump(data: Uint8Array, offset: number): string {
  const lines = [];
  for (let at = 0; at < data.length; at += 8) {
    const row = data.subarray(at, at + 8);
    const printable = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    lines.push(`${(offset + at).toString(16).padStart(6, "0")}   ${hex(row).padEnd(23)}   ${printable}`);
  }
  return lines.join("\n");
}
