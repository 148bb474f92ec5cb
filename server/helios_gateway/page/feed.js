// The live overview of one cluster, over a WebSocket that reconnects.

import { TIMEOUT_MS, get, token } from "./session.js";

let feed = null;
let socket = null;
let advice = [];
let histories = [];
let failures = 0;
let retry = 0;
// Whether a connection has ended since the last overview.
let hasClosed = false;
// Incremented on each disconnect, so that late responses for an abandoned connection are ignored.
let epoch = 0;
// Times of the last overview and the start of the current silence. `Date` keeps advancing while the system is suspended.
let dataAt = 0;
let aliveAt = 0;

// Follow the cluster at `path` instead of any other. `onData` gets each overview, and `onLost` the time of the last.
export function follow(path, { onData, onLost }) {
  feed = { path, onData, onLost };
  advice = [];
  histories = [];
  failures = 0;
  hasClosed = false;
  dataAt = aliveAt = Date.now();
  connect();
}

export function disconnect() {
  clearTimeout(retry);
  epoch += 1;
  const closing = socket;
  socket = null;
  closing?.close();
}

function connect() {
  disconnect();
  const url = new URL(`${feed.path}/ws/cluster`.slice(1), document.baseURI);
  url.protocol = url.protocol.replace("http", "ws");
  // Send the token as a subprotocol: browsers cannot set WebSocket headers, and the URL may be logged.
  socket = new WebSocket(url, ["helios-overview", `bearer.${token}`]);
  socket.onmessage = (event) => {
    // Messages delivered after the tab was suspended may be stale.
    checkSilence();
    if (event.target !== socket) return;
    const { type, data } = JSON.parse(event.data);
    if (type !== "overview" || !data) return;
    // The gateway omits the advice and the histories if they have not changed.
    advice = data.advice ?? advice;
    histories = data.histories ?? histories;
    failures = 0;
    hasClosed = false;
    dataAt = aliveAt = Date.now();
    feed.onData({ ...data, advice, histories });
  };
  socket.onclose = (event) => event.target === socket && onClosed();
}

// An expired token closes the socket or prevents it from opening, so one immediate attempt precedes reporting a loss.
// The closed socket stays current during that attempt, which keeps `checkSilence` active.
function onClosed() {
  if (hasClosed) return onLost();
  hasClosed = true;
  reconnect();
}

// Detect a silent connection. The socket does not close if the gateway freezes or the network route is lost.
function checkSilence() {
  // The difference is negative if the clock was set back.
  if (socket && Math.abs(Date.now() - aliveAt) > TIMEOUT_MS) onLost();
}

function onLost() {
  disconnect();
  hasClosed = true;
  feed.onLost(dataAt);
  retry = setTimeout(reconnect, Math.min(30_000, 1000 * 2 ** failures) * (0.5 + Math.random() / 2));
  failures += 1;
}

async function reconnect() {
  const startEpoch = epoch;
  // A rejected WebSocket gives no reason, so check the token over REST.
  const next = await get("api/clusters").then(() => connect, () => onLost);
  if (startEpoch !== epoch) return;
  // Once the loss has been reported, each attempt gets the full timeout.
  if (!socket) aliveAt = Date.now();
  next();
}

setInterval(checkSilence, 1000);
// Browsers throttle or suspend timers in hidden tabs.
document.addEventListener("visibilitychange", checkSilence);
