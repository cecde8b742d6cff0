'use strict';
// Zoom and hover values for the chart of a run. page.js moves the cap.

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

for (const section of document.querySelectorAll('section.run')) explore(section, JSON.parse(document.querySelector('[data-lines]').dataset.lines));
