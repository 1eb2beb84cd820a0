/** What an export as CSV tells the user. */
export const csvNote = 'CSV puts an apostrophe before text that a spreadsheet would run or change. JSON Lines is exact.';

/** A cell: text, the digits of a number, or null. */
export type Cell = string | { number: string } | null;

/** A sign that can start a formula, with what a spreadsheet may drop before it. The lookbehind keeps the search linear. */
const formulaSign = /(?<!["'\p{Z}\p{Cc}\p{Cf}])(["'\p{Z}\p{Cc}\p{Cf}]*)([=+\-@＝＋－＠])/gu;

/** Keeps a text from becoming a formula at any separator. EscapeFormula in foundation/text has the reasons. */
function escapeFormula(text: string): string {
  return text.replace(formulaSign, (all, padding: string, sign: string, at: number) => {
    const startsCell = at === 0 || text[at - 1] === ';' || /[\t\r\n]/.test(padding);
    const isAlone = text[at + all.length] === ' ' && !padding.includes('"');
    const startsWord = sign === '=' && padding.includes(' ') && !isAlone;

    return startsCell || startsWord ? `${padding}'${sign}` : all;
  });
}

/** Text that a spreadsheet would trim, or turn into a number, a date or a truth value. */
const convertible = new RegExp([
  /^\p{Cc}/u,
  /^[\s$€£(]*[.,]?\d[\d\s.,:/%)TZeE+-]*$/,
  /^\s*(true|false)\s*$/,
  /^\s*(\d+[ -]?)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[ ,-]*\d[\d ,-]*$/,
].map(({ source }) => source).join('|'), 'iu');

/** This has a twin in client/records/spreadsheet.go. Both are tested with the table in that package's testdata/cells.json. */
function textCell(text: string): string {
  const cell = escapeFormula(text);
  return convertible.test(cell) ? `'${cell}` : cell;
}

function numberCell(text: string): string {
  if (!/^-?\d+(\.\d+)?([eE][+-]?\d+)?$/.test(text)) return textCell(text);
  return text.replace(/[eE].*|\D/g, '').replace(/^0+/, '').length > 15 ? `'${text}` : text;
}

function field(cell: Cell): string {
  if (cell === null) return '""';
  return `"${(typeof cell === 'string' ? textCell(cell) : numberCell(cell.number)).replaceAll('"', '""')}"`;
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
