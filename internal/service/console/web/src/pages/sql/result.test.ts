import { expect, test } from 'vitest';
import { asCSV, asJSONLines, fileName, maxLiveRows, noOutcome, withEvent, type Outcome } from './result';

function begun(live: boolean, ...names: string[]): Outcome {
  return withEvent(noOutcome, 'columns', { live, columns: names.map((name) => ({ name, type: '' })) });
}

test('a live result keeps its newest rows, and counts all', () => {
  let outcome = begun(true, 'n');
  for (let i = 0; i < 3; i++) {
    outcome = withEvent(outcome, 'rows', { skipped: 0, rows: Array.from({ length: 600 }, (_, n) => ({ cells: [String(i * 600 + n)] })) });
  }
  const [result] = outcome.results;
  expect([result.total, result.rows.length, result.rows[0].cells[0]]).toEqual([1800, maxLiveRows, '800']);
});

test('exports keep every digit, and CSV runs no formula', () => {
  const rows = [{ cells: ['9007199254740993', '1.10', '"=1+1"', 'null'] }];
  const [result] = withEvent(begun(false, 'id', 'price', '=note', 'none'), 'rows', { skipped: 0, rows }).results;
  expect(asJSONLines(result)).toBe('{"id":9007199254740993,"price":1.10,"=note":"=1+1","none":null}\n');
  expect(asCSV(result)).toBe(`\ufeff"id","price","'=note","none"\r\n"'9007199254740993","1.10","'=1+1",""\r\n`);
});

test('an export is called incomplete until its statement has ended with all rows kept', () => {
  const nameOf = (outcome: Outcome): string => fileName(outcome.results[0], 'csv');
  const skipping = withEvent(begun(true, 'n'), 'rows', { skipped: 1, rows: [{ cells: ['1'] }] });

  expect(nameOf(begun(false, 'n'))).toBe('result.incomplete.csv');
  expect(nameOf(withEvent(begun(false, 'n'), 'complete', {}))).toBe('result.csv');
  expect(nameOf(withEvent(skipping, 'complete', {}))).toBe('result.incomplete.csv');
});
