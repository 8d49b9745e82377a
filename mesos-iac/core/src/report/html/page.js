// Shows the data that mod.rs writes. Data must reach the document only as text, never as markup.

// Tones, from harmless to severe. The symbols make states readable without colors.
const SYMBOLS = { good: '✓', neutral: '•', unknown: '?', change: '~', refresh: '↻', warning: '≠', failure: '!', missing: '×' };
const LINE_CLASSES = { '+': 'added', '-': 'removed', '@': 'hunk', '\\': 'hunk' };
const ENTRIES_PER_STEP = 100;
const MAX_LINKED_SECTIONS = 12;
const MAX_OPEN_LINES = 30;
const MAX_NAMED_HOSTS = 40;
const MAX_LARGE_TILES = 300;
const MAX_WHOLE_GRAPH = 30;
const NODE = { height: 24, row: 32, gap: 56, padding: 9, characterWidth: 7.25, characters: 44 };

const byId = id => document.getElementById(id);
const decodeRuns = runs => runs.flatMap(([start, length]) => Array.from({ length }, (_, offset) => start + offset));
const severity = label => Object.keys(SYMBOLS).indexOf(label.tone);
const bySeverity = (a, b) => severity(a) - severity(b);
const worstTone = labels => labels.toSorted(bySeverity).at(-1)?.tone;
const formatNumber = new Intl.NumberFormat('en').format;
const compareNames = new Intl.Collator('en', { numeric: true }).compare;

function fill(element, attributes, children = []) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  for (const child of [children].flat()) element.append(child);
  return element;
}
const html = (name, ...rest) => fill(document.createElement(name), ...rest);
const svg = (name, ...rest) => fill(document.createElementNS('http://www.w3.org/2000/svg', name), ...rest);

const data = JSON.parse(byId('data').textContent);
const { texts, labels } = data;
const hosts = data.hosts.map(([name, state, graph]) => ({ name: texts[name], state: labels[state], graph }));
const entries = data.entries.map(([section, heading, names, tags, members, lines, resource]) => ({
  section: texts[section],
  heading: texts[heading],
  names: texts[names],
  tags: tags.map(tag => labels[tag]),
  hosts: decodeRuns(members).map(host => hosts[host]),
  lines: decodeRuns(lines),
  resource: texts[resource],
}));
hosts.sort((a, b) => compareNames(a.name, b.name));

const filter = { state: null, tag: null, host: null };
const toggles = [];
let matches = [];
let shown = 0;

// Hosts and filters

function drawToggles(container, key, used) {
  const groups = [...Map.groupBy(used, label => label)].sort(([a], [b]) => bySeverity(a, b));
  for (const [label, { length }] of groups) {
    const symbol = html('span', { 'aria-hidden': true }, `${SYMBOLS[label.tone]} `);
    const button = html('button', { class: `tag ${label.tone}` }, [symbol, `${label.text} `, html('b', {}, formatNumber(length))]);
    button.onclick = () => {
      filter[key] = filter[key] === label ? null : label;
      selectHost(key === 'state' ? null : filter.host);
    };
    toggles.push({ button, key, label });
    container.append(button);
  }
  return groups;
}

function drawFleet() {
  for (const [label, { length }] of drawToggles(byId('states'), 'state', hosts.map(host => host.state))) {
    byId('bar').appendChild(html('span', { class: label.tone })).style.flexGrow = length;
  }
  const fleet = byId('fleet');
  const hasTiles = fleet.classList.toggle('tiles', hosts.length > MAX_NAMED_HOSTS);
  fleet.classList.toggle('dense', hosts.length > MAX_LARGE_TILES);
  for (const host of hosts) {
    const title = `${host.name}: ${host.state.text}`;
    const text = SYMBOLS[host.state.tone] + (hasTiles ? '' : ` ${host.name}`);
    host.button = html('button', { class: `host ${host.state.tone}`, title, 'aria-label': title, tabindex: -1 }, text);
    host.button.onclick = () => selectHost(filter.host === host ? null : host);
  }
  byId('host').append(fill(new DocumentFragment(), {}, hosts.map(host => new Option(host.name))));
  const pattern = host => host.name.replace(/\d+(?=\D*$)/, '*');
  const similar = Map.groupBy(hosts, pattern);
  for (const [name, members] of Map.groupBy(hosts, host => (similar.get(pattern(host)).length > 1 ? pattern(host) : 'other'))) {
    const group = html('div', {}, html('div', { class: 'row' }, members.map(host => host.button)));
    if (hasTiles) group.prepend(html('h3', {}, `${name} (${formatNumber(members.length)})`));
    fleet.append(group);
  }
  useArrowKeys(fleet, [...fleet.querySelectorAll('button')]);
}

// Makes all buttons one stop of the Tab key.
function useArrowKeys(container, buttons) {
  let current = 0;
  buttons[current]?.setAttribute('tabindex', 0);
  container.addEventListener('focusin', ({ target }) => {
    buttons[current].tabIndex = -1;
    current = buttons.indexOf(target);
    target.tabIndex = 0;
  });
  container.onkeydown = event => {
    const [previous, next] = [current - 1, current + 1];
    const index = { ArrowLeft: previous, ArrowUp: previous, ArrowRight: next, ArrowDown: next, Home: 0, End: buttons.length - 1 }[event.key];
    if (index === undefined || event.altKey) return;
    event.preventDefault();
    buttons[index]?.focus();
  };
}

function selectHost(host) {
  if (host !== filter.host) {
    filter.host = host;
    byId('host').value = host?.name ?? '';
    if (host && host.state !== filter.state) filter.state = null;
    drawResources();
  }
  applyFilters();
}

function applyFilters() {
  const query = byId('search').value.trim().toLowerCase();
  const contains = text => text.toLowerCase().includes(query);
  const isMatchingLine = data.lines.map(([text]) => contains(text));
  const named = new Set(hosts.filter(host => contains(host.name)));
  const hasText = entry => contains(entry.heading) || entry.lines.some(line => isMatchingLine[line]);
  const hasState = host => !filter.state || host.state === filter.state;
  const isSelected = host => (filter.host ? host === filter.host : hasState(host));
  const affected = new Set(filter.tag ? [] : named);
  matches = [];
  for (const entry of entries.filter(entry => !filter.tag || entry.tags.includes(filter.tag))) {
    const isFound = hasText(entry);
    const members = isFound ? entry.hosts : entry.hosts.filter(host => named.has(host));
    members.forEach(host => affected.add(host));
    if (members.some(isSelected) || (isFound && !filter.host && !filter.state)) matches.push(entry);
  }
  for (const host of hosts) {
    host.button.classList.toggle('excluded', !hasState(host) || !affected.has(host));
    host.button.ariaPressed = host === filter.host;
  }
  for (const { button, key, label } of toggles) button.ariaPressed = filter[key] === label;
  byId('count').textContent = `${formatNumber(matches.length)} of ${formatNumber(entries.length)} entries`;
  byId('entries').textContent = '';
  if (!matches.length) byId('entries').append(html('p', {}, entries.length ? 'No entry matches the filters.' : 'Nothing to report.'));
  shown = 0;
  drawMoreEntries();
  drawSectionLinks();
}

// Entries

// Keeps a long section from hiding the others behind "Show more".
function drawSectionLinks() {
  const sections = [...Map.groupBy(matches, entry => entry.section)];
  byId('sections').hidden = shown === matches.length || sections.length > MAX_LINKED_SECTIONS;
  byId('sections').replaceChildren(...sections.slice(0, MAX_LINKED_SECTIONS).map(([name, members]) => {
    const button = html('button', {}, [`${name} `, html('b', {}, formatNumber(members.length))]);
    button.onclick = () => {
      const index = matches.indexOf(members[0]);
      while (shown <= index) drawMoreEntries();
      byId('entries').querySelectorAll('details, .plain')[index].firstChild.focus();
    };
    return button;
  }));
}

// Returns the new elements.
function drawMoreEntries() {
  const drawn = matches.slice(shown, shown + ENTRIES_PER_STEP).map(entry => {
    if (entry.section && entry.section !== matches[shown - 1]?.section) byId('entries').append(html('h2', {}, entry.section));
    shown += 1;
    return byId('entries').appendChild(drawEntry(entry));
  });
  byId('more').hidden = shown === matches.length;
  byId('more').textContent = `Show more (${formatNumber(matches.length - shown)} left)`;
  return drawn;
}

function drawEntry(entry) {
  const isShort = entry.lines.length <= MAX_OPEN_LINES;
  const tone = worstTone(entry.tags) ?? 'neutral';
  const heading = [
    html('code', {}, entry.heading),
    ...entry.tags.map(tag => html('span', { class: `tag ${tag.tone}` }, tag.text)),
    isShort ? '' : `${formatNumber(entry.lines.length)} lines`,
    html('span', { class: 'aside' }, entry.names),
  ];
  // "Show more" moves the focus to a heading, even if it has nothing to expand.
  if (!entry.lines.length) return html('div', { class: `plain ${tone}` }, html('div', { class: 'row', tabindex: -1 }, heading));
  const details = html('details', { class: tone }, html('summary', { class: 'row' }, heading));
  const drawLine = ([text, isDiff]) => html('span', { class: (isDiff && LINE_CLASSES[text[0]]) || '' }, `${text}\n`);
  const drawLines = () => details.append(html('pre', {}, entry.lines.map(line => drawLine(data.lines[line]))));
  details.open = isShort;
  if (!isShort) details.addEventListener('toggle', drawLines, { once: true });
  else drawLines();
  return details;
}

// The resource graph

function readGraph(host) {
  const byResource = Map.groupBy(entries.filter(entry => entry.hosts.includes(host)), entry => entry.resource);
  const nodes = [];
  for (const [name, isAnchor, edges] of decodeRuns(data.graphs[host.graph]).map(node => data.nodes[node])) {
    const node = { name: texts[name], isAnchor, tags: (byResource.get(texts[name]) ?? []).flatMap(entry => entry.tags), outgoing: [] };
    node.incoming = edges.map(([distance, kind]) => ({ from: nodes.at(-distance), to: node, kind: texts[kind] }));
    node.incoming.forEach(edge => edge.from.outgoing.push(edge));
    nodes.push(node);
  }
  return nodes;
}

// A large graph starts with only the highlighted resources and their neighbors.
function drawResources(wantsWhole) {
  const { host } = filter;
  byId('resources').hidden = !host || host.graph === null;
  if (byId('resources').hidden) return;
  const nodes = readGraph(host);
  const isHighlighted = node => node.tags.length > 0;
  const isNear = node => isHighlighted(node) || node.incoming.some(edge => isHighlighted(edge.from)) || node.outgoing.some(edge => isHighlighted(edge.to));
  const near = nodes.filter(isNear);
  byId('whole').disabled = !near.length;
  byId('whole').checked = wantsWhole ?? (!near.length || nodes.length <= MAX_WHOLE_GRAPH);
  byId('whole-label').textContent = `show all ${formatNumber(nodes.filter(node => !node.isAnchor).length)}`;
  byId('graph-title').textContent = `Resources of ${host.name}`;
  byId('graph').replaceChildren(drawGraph(byId('whole').checked ? nodes : near));
}

// Puts each node to the right of its dependencies, and near their rows. Returns the size of the picture.
function layOut(nodes) {
  for (const node of nodes) node.column = node.incoming.reduce((column, { from }) => Math.max(column, from.column + 1), 0);
  // Short edges cross fewer nodes.
  for (const node of nodes.toReversed().filter(node => node.outgoing.length)) {
    node.column = node.outgoing.reduce((column, { to }) => Math.min(column, to.column - 1), Infinity);
  }
  const columns = [];
  for (const node of nodes) (columns[node.column] ??= []).push(node);
  let [x, height] = [4, 0];
  columns.forEach(column => {
    const width = column.reduce((most, node) => Math.max(most, node.text.length), 0) * NODE.characterWidth + 2 * NODE.padding;
    const rank = node => (node.incoming.length ? node.incoming.reduce((sum, { from }) => sum + from.y, 0) / node.incoming.length : Number.MAX_VALUE);
    column.sort((a, b) => rank(a) - rank(b) || !a.outgoing.length - !b.outgoing.length);
    column.forEach((node, row) => Object.assign(node, { x, y: 4 + row * NODE.row, width }));
    x += width + NODE.gap;
    height = Math.max(height, column.length * NODE.row);
  });
  return { width: Math.max(0, x - NODE.gap + 4), height };
}

function drawGraph(nodes) {
  const included = new Set(nodes);
  for (const node of nodes) {
    node.incoming = node.incoming.filter(edge => included.has(edge.from));
    node.outgoing = node.outgoing.filter(edge => included.has(edge.to));
    node.tone = worstTone(node.tags);
    const characters = [...(node.tone ? `${SYMBOLS[node.tone]} ` : ''), ...node.name];
    if (characters.length > NODE.characters) characters.splice(NODE.characters / 3, characters.length - NODE.characters + 1, '…');
    node.text = characters.join('');
  }
  const size = layOut(nodes);
  return svg('svg', size, [...nodes.flatMap(node => node.incoming).map(drawEdge), ...nodes.map(drawNode)]);
}

function drawEdge(edge) {
  const { from, to, kind } = edge;
  const curve = (x, y1, y2) => `H${x} c${NODE.gap / 2},0 ${NODE.gap / 3},${y2 - y1} ${NODE.gap - 6},${y2 - y1} h6`;
  const [x, start, end] = [from.x + from.width, from.y + NODE.height / 2, to.y + NODE.height / 2];
  // A long edge runs between two rows, so that it does not seem to end at the nodes on its way.
  const lane = start + NODE.row / 2 - 1;
  const route = to.column > from.column + 1 ? curve(x, start, lane) + curve(to.x - NODE.gap, lane, end) : curve(x, start, end);
  edge.path = svg('path', { class: `edge ${kind}`, d: `M${x},${start} ${route} m-5,-3 l5,3 l-5,3` });
  return edge.path;
}

function drawNode(node) {
  const dependencies = node.incoming.map(({ from, kind }) => `${kind === 'trigger' ? 'triggered by' : 'after'} ${from.name}`);
  const group = svg('g', { class: `node ${node.isAnchor ? 'anchor' : node.tone ?? ''}`, role: 'img', transform: `translate(${node.x},${node.y})` }, [
    svg('title', {}, [node.name, ...node.tags.map(tag => tag.text), ...dependencies].join('\n')),
    svg('rect', { width: node.width, height: NODE.height, rx: 5 }),
    svg('text', { x: NODE.padding, y: 16 }, node.text),
  ]);
  const highlight = isOn => () => [...node.incoming, ...node.outgoing].forEach(edge => edge.path.classList.toggle('near', isOn));
  Object.assign(group, { onmouseenter: highlight(true), onmouseleave: highlight(false) });
  if (node.tone) {
    fill(group, { role: 'button', tabindex: 0 });
    group.onclick = () => {
      byId('search').value = byId('search').value === node.name ? '' : node.name;
      applyFilters();
    };
    group.onkeydown = event => {
      if (event.key !== 'Enter' && event.key !== ' ') return;
      event.preventDefault();
      group.onclick();
    };
  }
  return group;
}

document.title = byId('title').textContent = data.title;
byId('stamp').textContent = data.stamp;
fill(byId('notes'), {}, data.notes.map(note => html('li', {}, note)));
drawFleet();
drawToggles(byId('tags'), 'tag', entries.flatMap(entry => entry.tags));
byId('search').oninput = applyFilters;
byId('host').onchange = ({ target }) => selectHost(hosts[target.selectedIndex - 1] ?? null);
byId('whole').onchange = ({ target }) => drawResources(target.checked);
byId('more').onclick = () => drawMoreEntries()[0].firstChild.focus();
byId('reset').onclick = () => {
  filter.state = filter.tag = null;
  byId('search').value = '';
  selectHost(null);
};
selectHost(hosts.length === 1 ? hosts[0] : null);
byId('summary').textContent = data.summary;
byId('main').hidden = false;
