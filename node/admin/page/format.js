// Numbers and names for people. A figure that is not known is NaN, and is shown as a dash.

const orDash = (format) => (value) => (Number.isFinite(value) ? format(value) : '–');

function scaled(value, step, units) {
  let unit = 0;
  for (; value >= 999.5 && unit < units.length - 1; unit++) value /= step;
  return Number(value.toFixed(value >= 100 ? 0 : 1)) + units[unit];
}

export const whole = orDash((value) => value.toLocaleString('en-US'));
export const count = orDash((value) => scaled(value, 1000, ['', 'k', 'M', 'G']));
export const bytes = orDash((value) => scaled(value, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB']));
export const nanoseconds = orDash((value) => scaled(value, 1000, [' ns', ' µs', ' ms', ' s']));
export const percent = orDash((ratio) => `${Number((100 * ratio).toFixed(1))}%`);
export const plural = (number, noun) => `${whole(number)} ${noun}${number === 1 ? '' : 's'}`;

export const seconds = orDash((value) => {
  const units = [[86400, 'd'], [3600, 'h'], [60, 'min']];
  const [size, name] = units.find(([length]) => value >= 2 * length) ?? [1, 's'];
  return `${Math.round(value / size)} ${name}`;
});

const escapeByte = (byte) => `\\x${byte.toString(16).padStart(2, '0')}`;

const EMPTY_NAME = '""';
// What would make two names look alike: invisible characters, and any blank but a single space between two words.
const UNCLEAR = /[\p{C}\p{Default_Ignorable_Code_Point}\\\ufffd]|(?! )\p{Z}|^ | $| {2}/u;

// Keys are any bytes. A name that is unclear or not UTF-8 is escaped as redis-cli does it.
export function keyName(hex) {
  const data = Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(data);
  if (!UNCLEAR.test(text) && text === text.normalize() && text !== EMPTY_NAME) return text || EMPTY_NAME;
  const isPlain = (byte) => byte > 0x20 && byte < 0x7f && !'\\"'.includes(String.fromCharCode(byte));
  return [...data].map((byte) => (isPlain(byte) ? String.fromCharCode(byte) : escapeByte(byte))).join('');
}

// The reverse of keyName. A backslash that begins no escape stands for itself.
export function keyBytes(name) {
  const parts = name === EMPTY_NAME ? [] : name.split(/\\x([0-9a-fA-F]{2})/); // text and escapes in turn
  return parts.flatMap((part, i) => (i % 2 === 0 ? [...new TextEncoder().encode(part)] : parseInt(part, 16)));
}
