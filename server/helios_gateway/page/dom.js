// DOM helpers. Network data is always inserted as text, never as HTML.

export const $ = (id) => document.getElementById(id);

export function element(tag, text, className = "") {
  return Object.assign(document.createElement(tag), { textContent: text, className });
}

// Name an element, so that `update` recognizes it among its siblings wherever it moves.
export function keyed(key, node) {
  node.dataset.key = key;
  return node;
}

export function setText(parent, text) {
  update(parent, text ? [new Text(text)] : []);
}

// Like `replaceChildren`, but edit the existing nodes, which hold the selection, the focus and what is expanded.
export function update(parent, children) {
  const existing = byKey(parent.childNodes);
  const wanted = byKey(children);
  for (const [key, node] of existing) if (!wanted.has(key)) node.remove();

  let next = parent.firstChild;
  for (const [key, model] of wanted) {
    const node = existing.get(key) ?? model;
    if (node !== model) copy(model, node);
    if (node === next || (node !== model && isInUse(node))) {
      // Moving a node drops its selection and focus, so the nodes in its way move instead.
      while (next !== node) {
        const obstacle = next;
        next = next.nextSibling;
        parent.append(obstacle);
      }
      next = node.nextSibling;
    } else {
      parent.insertBefore(node, next);
    }
  }
}

// Nodes with the same name and key are told apart by their order.
function byKey(nodes) {
  const found = new Map();
  for (const node of nodes) {
    let key = `${node.nodeName} ${node.dataset?.key}`;
    while (found.has(key)) key += "\n";
    found.set(key, node);
  }
  return found;
}

function isInUse(node) {
  return node.contains(document.activeElement) || getSelection().containsNode(node, true);
}

function copy(model, node) {
  if (node instanceof Text) return editText(node, model.data);
  for (const name of new Set([...node.getAttributeNames(), ...model.getAttributeNames()])) {
    const value = model.getAttribute(name);
    // Once a section is on the page, only the user opens or closes it.
    if (name === "open" || value === node.getAttribute(name)) continue;
    if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  update(node, [...model.childNodes]);
}

// Replace only the characters that differ.
function editText(node, text) {
  const old = node.data;
  if (old === text) return;
  const shorter = Math.min(old.length, text.length);
  let start = 0;
  while (start < shorter && old[start] === text[start]) start += 1;
  let tail = 0;
  while (start + tail < shorter && old.at(-1 - tail) === text.at(-1 - tail)) tail += 1;

  // Unlike `replaceData`, inserting first keeps the new characters inside a selection that ends with the old ones.
  node.insertData(start, text.slice(start, text.length - tail));
  node.deleteData(text.length - tail, old.length - tail - start);
}
