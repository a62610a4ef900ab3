import { expect, it } from 'vitest';
import { toJson } from '../../../lib/cli/output.js';
import { escapeControls } from '../../../lib/shared/index.js';

it('escapes control characters without changing the value of JSON', () => {
  const text = 'é\u001b[2J\r\n\u007f\u009b\u202e\u2028';
  expect(escapeControls(text)).toMatch(/^é[ -~]+$/);
  expect(JSON.parse(escapeControls(toJson(text)))).toBe(text);
});

it('shows the payload types that JSON lacks', () => {
  expect(toJson([1n, NaN, Buffer.from('a'), new Map([[1, new Set([2])]]), new RangeError('no')])).toBe(
    '["1","NaN","base64:YQ==",[[1,[2]]],{"name":"RangeError","message":"no"}]',
  );
});

it('shows the name and message of an error in a reply, which are not enumerable', () => {
  const error = Object.defineProperties({ code: 7 }, { name: { value: 'RangeError' }, message: { value: 'no' } });
  expect(toJson({ error, plain: { message: 'hi' } })).toBe(
    '{"error":{"code":7,"name":"RangeError","message":"no"},"plain":{"message":"hi"}}',
  );
});
