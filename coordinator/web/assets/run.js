'use strict';
// The chart of a run: its cap, zoom and hover values. It needs page.js.

// The page holds the answer for every cap, so a move only shows another one. Where it holds one alone, each move
// asks for the next.
function followCap(section) {
  const find = selector => section.querySelector(selector);
  const picture = find('.course'), slider = find('input[type=range]'), said = find('.said');
  const bottom = +section.dataset.bottom, top = +section.dataset.top, whole = section.dataset.whole === 'true';
  const cases = [...section.querySelectorAll('.case')].map(e => ({ e, from: +e.dataset.from, to: +e.dataset.to }));
  const replay = latest(async () => {
    if (!('unanswered' in said.dataset)) return;
    const { page, problem } = await fetchAnswer(location.pathname);
    if (!page) return refuse(said, problem);
    for (const part of ['.said', '.cases']) renew(find(part), page.querySelector(part));
  });
  function move(quota) {
    slider.value = quota;
    quota = +slider.value;
    find('output').textContent = quota + ' MiB';
    const y = 100 * (top - quota) / (top - bottom) + '%';
    for (const line of picture.querySelectorAll('.line')) { line.setAttribute('y1', y); line.setAttribute('y2', y); }
    if (whole) for (const c of cases) c.e.toggleAttribute('hidden', quota < c.from || quota > c.to);
    if (document.body.classList.contains('alone')) return; // a file has nobody to ask
    chosen.set('quota', quota);
    remember();
    if (whole) return;
    blank(said);
    find('.cases').replaceChildren();
    replay();
  }
  slider.addEventListener('input', () => move(slider.value));
  let dragged = false;
  const drag = event => {
    const box = picture.getBoundingClientRect();
    move(Math.round((top - (event.clientY - box.top) / box.height * (top - bottom)) / 2) * 2);
  };
  picture.addEventListener('pointerdown', event => { dragged = true; picture.setPointerCapture(event.pointerId); drag(event); event.preventDefault(); });
  picture.addEventListener('pointermove', event => { if (dragged) drag(event); });
  for (const end of ['pointerup', 'pointercancel']) picture.addEventListener(end, () => { dragged = false; });
}

// levels reads a path of stepPath back as [op, MiB].
function levels(path) {
  let op = 0, height = 0;
  return [...path.getAttribute('d').matchAll(/h(\d+)v(-?\d+)/g)].map(m => [op += +m[1], height -= +m[2]]);
}

function valueAt(changes, op) { return changes.findLast(change => change[0] <= op)?.[1]; }

function explore(section, [lineNames, lineChanges]) {
  const find = selector => section.querySelector(selector);
  const chart = find('.course'), plot = find('.plot'), view = find('.view'), tip = find('.tip'), cursor = find('.cursor'), pan = find('.pan');
  const ops = +section.dataset.ops, narrowest = Math.min(ops, Math.max(16, ops / 128));
  const allocated = levels(find('.allocated'));
  const percent = op => +(100 * op / ops).toFixed(1) + ' %';
  const shown = () => find('g.case:not([hidden])');
  let from = 0, width = ops;

  function show(left, wide) {
    width = wide;
    from = Math.max(0, Math.min(left, ops - width));
    Object.assign(view.viewBox.baseVal, { x: from, width });
    Object.assign(pan, { max: Math.ceil(ops - width), value: from, disabled: width === ops });
    find('.from').textContent = from > 0 ? percent(from) : 'start';
    find('.to').textContent = from + width < ops ? percent(from + width) : 'end';
    hideTip();
  }
  // zoom puts op at a share of the chart's width.
  function zoom(factor, op, share) {
    const wide = Math.max(narrowest, Math.min(ops, width * factor));
    show(op - share * wide, wide);
  }
  function shareOf(event) {
    const box = plot.getBoundingClientRect();
    return (event.clientX - box.left) / box.width;
  }
  function hideTip() { for (const e of [tip, cursor]) e.toggleAttribute('hidden', true); }
  function showTip(event) {
    const share = shareOf(event), op = from + share * width, course = shown();
    if (share < 0 || share >= 1 || !course) return hideTip();
    const line = lineNames[valueAt(lineChanges, op)];
    tip.textContent = [
      percent(op) + ' of the run',
      'allocated ' + (valueAt(allocated, op) ?? 0) + ' MiB',
      op < +course.dataset.end ? 'reserved ' + (valueAt(levels(course.querySelector('.reserved')), op) ?? 0) + ' MiB' : 'not reached under this cap',
      ...(line ? ['last request ' + line] : []),
    ].join('\n');
    for (const e of [tip, cursor]) e.removeAttribute('hidden');
    for (const end of ['x1', 'x2']) cursor.setAttribute(end, 100 * share + '%');
    const x = share * plot.clientWidth;
    tip.style.left = Math.max(0, Math.min(share > .5 ? x - tip.offsetWidth - 10 : x + 10, chart.clientWidth - tip.offsetWidth)) + 'px';
  }

  for (const button of section.querySelectorAll('[data-zoom]')) {
    button.addEventListener('click', () => { // towards the failure or the peak, while that is in view
      const end = +shown()?.dataset.end, target = end < ops ? end : +section.dataset.peak;
      zoom(+button.dataset.zoom, target >= from && target <= from + width ? target : from + width / 2, .5);
    });
  }
  pan.addEventListener('input', () => show(+pan.value, width));
  chart.addEventListener('wheel', event => {
    if (!event.ctrlKey && !event.metaKey) return; // the wheel alone scrolls the page
    event.preventDefault();
    zoom(Math.exp(Math.max(-.4, Math.min(.4, event.deltaY / 100))), from + shareOf(event) * width, shareOf(event));
  }, { passive: false });
  for (const kind of ['pointermove', 'pointerdown']) chart.addEventListener(kind, showTip);
  chart.addEventListener('pointerleave', hideTip);
}

function setUpCharts(root) {
  for (const section of root.querySelectorAll('section.run')) {
    followCap(section);
    explore(section, JSON.parse(document.querySelector('[data-lines]').dataset.lines));
  }
}
setUpCharts(document);
document.addEventListener('renewed', event => setUpCharts(event.target));

// A file that holds several settings shows one of them.
for (const menu of all('select[data-sections]')) {
  const show = () => all('section.run').forEach(s => s.toggleAttribute('hidden', s.dataset.conf !== menu.value));
  menu.addEventListener('change', show);
  for (const link of all('a[href^="?conf="]')) {
    link.addEventListener('click', event => { event.preventDefault(); menu.value = new URLSearchParams(link.search).get('conf'); show(); menu.scrollIntoView(); });
  }
  show();
}
