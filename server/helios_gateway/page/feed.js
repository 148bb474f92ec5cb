// The live overview of one cluster, over a WebSocket that reconnects.

import { TIMEOUT_MS, get, token } from "./session.js";

let feed = null;
let socket = null;
let advice = [];
let failures = 0;
let retry = 0;
// Incremented on each disconnect, so that late responses for an abandoned connection are ignored.
let epoch = 0;
// Times of the last overview and the last socket activity. `Date` keeps advancing while the system is suspended.
let dataAt = 0;
let aliveAt = 0;

// Follow the cluster at `path` instead of any other. `onData` gets each overview, and `onLost` the time of the last.
export function follow(path, { onData, onLost }) {
  feed = { path, onData, onLost };
  advice = [];
  dataAt = Date.now();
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
  aliveAt = Date.now();
  socket.onmessage = (event) => {
    // Messages delivered after the tab was suspended may be stale.
    checkSilence();
    if (event.target !== socket) return;
    const { type, data } = JSON.parse(event.data);
    if (type !== "overview" || !data) return;
    // The gateway omits the advice if it has not changed.
    advice = data.advice ?? advice;
    failures = 0;
    dataAt = aliveAt = Date.now();
    feed.onData({ ...data, advice });
  };
  socket.onclose = (event) => event.target === socket && onLost();
}

// Detect a silent connection. The socket does not close if the gateway freezes or the network route is lost.
function checkSilence() {
  // The difference is negative if the clock was set back.
  if (socket && Math.abs(Date.now() - aliveAt) > TIMEOUT_MS) onLost();
}

function onLost() {
  disconnect();
  feed.onLost(dataAt);
  retry = setTimeout(reconnect, Math.min(30_000, 1000 * 2 ** failures) * (0.5 + Math.random() / 2));
  failures += 1;
}

async function reconnect() {
  const startEpoch = epoch;
  // A rejected WebSocket gives no reason, so check the token over REST.
  const next = await get("api/clusters").then(() => connect, () => onLost);
  if (startEpoch === epoch) next();
}

setInterval(checkSilence, 1000);
// Browsers throttle or suspend timers in hidden tabs.
document.addEventListener("visibilitychange", checkSilence);
