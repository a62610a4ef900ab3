// Import this before the library, which keeps the `Date.now` that it finds.
const { now } = Date;
let offsetMs = 0;
Date.now = () => now() + offsetMs;

export function stepClock(ms) {
  offsetMs += ms;
}
