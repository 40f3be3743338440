// Keeps a double tap from starting a second action with the button that has taken the place of the first.

const PAUSE_MILLISECONDS = 700;
let timer = 0;

/** For a moment, taps pass through the buttons that send a request or confirm one. The keyboard is not affected. */
export function pauseTaps() {
  document.body.classList.add("taps-paused");
  clearTimeout(timer);
  timer = setTimeout(() => document.body.classList.remove("taps-paused"), PAUSE_MILLISECONDS);
}

/** Any button or link may put another button under the finger. @param {MouseEvent} event */
export function pauseAfterTap({ target }) {
  if (target instanceof Element && target.closest("button, a")) pauseTaps();
}
