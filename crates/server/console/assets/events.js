// The events of an operation, followed across lost connections and restarts of the server.

import { apiUrl, get, ifVisible, route } from "./api.js";

/** @import { OperationEvent } from "./types.js" */

const RETRY_MILLISECONDS = 1000;

/**
 * Collects every event once, in order, until the operation ends or `signal` is aborted.
 * @param {string} id @param {AbortSignal} signal @param {() => void} onChange
 */
export function follow(id, signal, onChange) {
  const stream = { events: /** @type {OperationEvent[]} */ ([]), isLost: false, isHidden: false };
  const last = () => stream.events.at(-1)?.sequence ?? 0;
  /** @type {EventSource | undefined} */
  let source;

  function connect() {
    if (signal.aborted) return;
    source = new EventSource(apiUrl(route`operations/${id}/events`, { after: last() }));
    source.addEventListener("open", () => {
      stream.isLost = false;
      onChange();
    });
    source.addEventListener("message", ({ data }) => {
      const event = JSON.parse(data);
      if (event.sequence > last()) stream.events.push(event);
      onChange();
    });
    source.addEventListener("end", () => {
      source?.close();
      onChange();
    });
    // The browser gives up for good on an error status, such as a proxy's 502, so this reconnects by itself.
    source.addEventListener("error", () => {
      // A stream does not tell its status. If the login has ended, this request leads to the sign-in page.
      if (source?.readyState === EventSource.CLOSED) {
        const asked = ifVisible(get(route`operations/${id}/events`, { limit: 1 }));
        asked.then((page) => (stream.isHidden = !page)).then(onChange, () => {});
      }
      source?.close();
      stream.isLost = true;
      onChange();
      setTimeout(connect, RETRY_MILLISECONDS);
    });
  }

  signal.addEventListener("abort", () => source?.close());
  connect();
  return stream;
}
