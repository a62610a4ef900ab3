export const list = (length, item) => Array.from({ length }, (_, i) => item(i));
