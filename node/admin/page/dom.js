// Builds and updates elements. Strings only ever become text nodes, never markup.

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.flat());
  return element;
}

export const byId = (id) => document.getElementById(id);

export function html(tag, attributes, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeName !== fresh.nodeName || old.nodeType === Node.TEXT_NODE) {
    old.replaceWith(fresh);
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) old.setAttribute(name, value);
  update(old, ...fresh.childNodes);
}

// Sets the children. Only what differs changes, so focus and selected text survive a refresh.
export function update(parent, ...children) {
  const old = [...parent.childNodes];
  const fresh = children.flat().map((child) => (child instanceof Node ? child : new Text(child)));
  fresh.forEach((child, i) => (old[i] ? patch(old[i], child) : parent.append(child)));
  old.slice(fresh.length).forEach((child) => child.remove());
}
