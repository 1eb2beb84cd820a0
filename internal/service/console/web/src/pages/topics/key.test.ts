import { expect, test } from 'vitest';
import { encodeKey, patternOf, readKey, showKey } from './key';

test('a key is read as it is shown', () => {
  const texts = ['ann', 'C:\\new', 'a\nb', 'a\\n\tb', ' a  b ', 'a\u00a0\u202e', "it's\r", 'hex ff', "$'a'", '"abc"', '{"a": 1}'];
  for (const text of texts) expect(readKey(showKey({ text }))).toEqual({ text, hex: false });

  expect(texts.slice(0, 3).map((text) => showKey({ text }))).toEqual(['ann', 'C:\\new', "$'a\\nb'"]);
  expect(readKey(showKey({ text: 'ff00', hex: true }))).toEqual({ text: 'ff00', hex: true });
  expect(readKey(showKey({ text: '\0*' }))).toEqual({ text: '002a', hex: true });
});

test('a key that is shown as a number gets its bytes back', () => {
  const keys = [['42', 'int32'], ['-1', 'int16'], ['9007199254740993', 'uint64'], ['1.5', 'float32']] as const;
  expect(keys.map(([text, format]) => encodeKey(text, format))).toEqual(['0000002a', 'ffff', '0020000000000001', '3fc00000']);

  const misfits = [['70000', 'int16'], ['-1', 'uint32'], ['x', 'float64'], ['1', 'msgpack']] as const;
  expect(misfits.filter(([text, format]) => encodeKey(text, format) !== undefined)).toEqual([]);
});

test('an escape in a search matches its character and itself', () => {
  expect(patternOf('a.b')).toBeUndefined();
  expect(patternOf('a.\\nb')).toBe('a\\.(?:\\\\n|\\x{a})b');
});
