// The list of all clusters, worst first, and the polling that keeps their health current.

import { $, element, keyed, setText, update } from "./dom.js";
import { get } from "./session.js";

// In the same order as in the desktop app.
const LABELS = {
  critical: "Critical",
  degraded: "Degraded",
  alerting: "Alerting",
  unknown: "Unknown",
  partial: "Partly monitored",
  healthy: "Healthy",
};
const WORST_FIRST = Object.keys(LABELS);
const POLL_MS = 3000;
const STALE_MS = 10_000;

// The `name`, `path`, `alerts` and `level` of each cluster, worst first.
export let clusters = [];
let isLive = false;
// When the current levels were requested. `Date` keeps advancing while the system is suspended.
let dataAt = 0;
// The current polling, or null. Responses for an earlier one are ignored.
let polling = null;

export const linkTo = (name) => `#${encodeURIComponent(name)}`;

// Load the clusters, and keep their health current if there are several. `onChange` is called after each update.
export async function watchClusters(onChange) {
  forgetClusters();
  const current = { onChange, isWaiting: false, timer: 0 };
  polling = current;
  await load(current);
  if (current === polling && clusters.length > 1) current.timer = setInterval(poll, POLL_MS);
}

export function forgetClusters() {
  clearInterval(polling?.timer);
  polling = null;
  clusters = [];
  for (const id of ["clusters", "summary", "list-detail"]) $(id).replaceChildren();
  $("list").className = "";
}

async function load(current) {
  const requestedAt = Date.now();
  const response = await get("api/clusters");
  if (current !== polling) return;
  dataAt = requestedAt;
  // The response may have waited while the tab was suspended.
  accept(response.clusters, !isStale());
}

async function poll() {
  const current = polling;
  if (!current?.timer) return;
  checkAge();
  if (current.isWaiting) return;
  current.isWaiting = true;
  await load(current).catch(() => current === polling && showUnknown());
  current.isWaiting = false;
}

function isStale() {
  // The difference is negative if the clock was set back.
  return Math.abs(Date.now() - dataAt) > STALE_MS;
}

function checkAge() {
  if (isStale()) showUnknown();
}

function showUnknown() {
  if (polling?.timer && isLive) accept(clusters, false);
}

function accept(entries, isCurrent) {
  isLive = isCurrent;
  clusters = entries.map((entry) => (isLive ? entry : { ...entry, health: "unknown", alerts: [], is_partial: false }));
  for (const cluster of clusters) cluster.level = levelOf(cluster);
  clusters.sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name, [], { numeric: true }));
  if (clusters.length > 1) draw();
  polling.onChange();
}

// Return a key of `LABELS`: the health, unless that would hide an open alert, or that the monitored nodes are fine.
export function levelOf({ health, alerts = [], is_partial: isPartial }) {
  if (health === "critical" || health === "degraded") return health;
  if (alerts.length) return "alerting";
  return isPartial ? "partial" : health;
}

function rank({ level }) {
  return WORST_FIRST.indexOf(level);
}

function words(level) {
  return LABELS[level].toLowerCase();
}

// Describe the worst of some clusters, such as "orders is critical" or "3 clusters are degraded".
export function describeWorst(some) {
  const { name, level } = some[0];
  const count = some.filter((cluster) => cluster.level === level).length;
  if (count === 1) return `${name} is ${words(level)}`;
  return `${count === clusters.length ? "All" : count} clusters are ${words(level)}`;
}

// Return the clusters, worst first, whose level is worse than `level`. Being partly monitored is no news.
export function worseThan(level) {
  return clusters.filter((cluster) => cluster.level !== "partial" && rank(cluster) < rank({ level }));
}

export function focusRow(name) {
  [...$("clusters").children].find((item) => item.dataset.key === name)?.firstChild.focus();
}

function draw() {
  const counts = WORST_FIRST.map((level) => [clusters.filter((one) => one.level === level).length, words(level)]);
  // The no-break space keeps each number with its word.
  setText($("summary"), counts.filter(([count]) => count).map((pair) => pair.join("\xa0")).join(", "));
  setText($("list-detail"), isLive ? "" : "No data from the server. Check that it is running and reachable.");
  $("list").className = clusters[0].level;

  drawRows();
}

// If the row with the focus overtakes the row with the selection, one of them has to move, and loses what it held.
function drawRows() {
  const focused = document.activeElement;
  const selection = getSelection();
  const { anchorNode, anchorOffset, focusNode, focusOffset } = selection;
  const text = String(selection);
  update($("clusters"), clusters.map(row));

  if (document.activeElement !== focused) focused.focus({ preventScroll: true });
  const isIntact = (node, offset) => node.isConnected && offset <= (node.length ?? node.childNodes.length);
  if (text && selection.isCollapsed && isIntact(anchorNode, anchorOffset) && isIntact(focusNode, focusOffset)) {
    selection.setBaseAndExtent(anchorNode, anchorOffset, focusNode, focusOffset);
  }
}

function row({ name, level, alerts }) {
  const link = Object.assign(element("a", ""), { href: linkTo(name) });
  link.append(element("strong", name), " ", element("span", LABELS[level]));
  if (alerts.length) link.append(" ", element("small", alerts.join(", ")));
  const item = keyed(name, element("li", "", level));
  item.append(link);
  return item;
}

// Browsers throttle or suspend timers in hidden tabs, but still show their titles.
document.addEventListener("visibilitychange", poll);
document.addEventListener("freeze", showUnknown);
