/** What an export as CSV tells the user. */
export const csvNote = 'CSV puts an apostrophe before text that a spreadsheet would run or change. JSON Lines is exact.';

/** A cell: text, the digits of a number, or null. */
export type Cell = string | { number: string } | null;

/** Text that a spreadsheet would run, or turn into a number, a date or a truth value. */
const unsafeText = new RegExp([
  /^[\t\r\n]/,
  /^\s*[=+\-@＝＋－＠]/,
  /^[\s$€£(]*[.,]?\d[\d\s.,:/%)TZeE+-]*$/,
  /^\s*(true|false)\s*$/,
  /^\s*(\d+[ -]?)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[ ,-]*\d[\d ,-]*$/,
].map(({ source }) => source).join('|'), 'i');

function field(cell: Cell): string {
  if (cell === null) return '""';
  const text = typeof cell === 'string' ? cell : cell.number;
  const isNumber = typeof cell !== 'string' && /^-?\d+(\.\d+)?([eE][+-]?\d+)?$/.test(text);
  const protect = isNumber ? text.replace(/[eE].*|\D/g, '').replace(/^0+/, '').length > 15 : unsafeText.test(text);
  return `"${protect ? "'" : ''}${text.replaceAll('"', '""')}"`;
}

/** Returns a CSV file that a spreadsheet opens without running or changing anything. The first row has the columns' names. */
export function csv(rows: Cell[][]): string {
  return `\ufeff${rows.map((row) => `${row.map(field).join(',')}\r\n`).join('')}`;
}

/** Makes the browser save a file. */
export function download(name: string, content: BlobPart): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }));
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}
