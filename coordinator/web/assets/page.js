'use strict';
// Without this script every form still works; with it, answers come while a
// slider moves.

// latest runs one request at a time, and after it the newest that came meanwhile.
function latest(work) {
  let busy = false, next = null;
  return async function run(...args) {
    if (busy) { next = args; return; }
    busy = true;
    try { await work(...args); } catch (_) { /* the next move asks again */ }
    busy = false;
    if (next) { const args = next; next = null; run(...args); }
  };
}

// remember puts a question into the address. Browsers stop obeying a page that does
// so at every move of a slider, so after many moves it waits until the slider rests.
let remembering;
let allowance = 20;
function remember(url) {
  const write = () => history.replaceState(null, '', url);
  clearTimeout(remembering);
  if (allowance > 0) {
    allowance--;
    setTimeout(() => allowance++, 30000);
    write();
  } else {
    remembering = setTimeout(write, 400);
  }
}

async function text(url) {
  const answer = await fetch(url, { headers: { Accept: 'text/html' } });
  if (answer.redirected) { location.reload(); throw new Error('signed out'); }
  return answer.text();
}

function parsed(html) { return new DOMParser().parseFromString(html, 'text/html'); }

for (const form of document.querySelectorAll('form[data-asks]')) {
  const ask = {};
  for (const region of form.querySelectorAll('.answer')) {
    ask[region.id] = latest(async query => {
      // The answer to an earlier question must not stay beside this one.
      const page = parsed(await text('/answer/' + region.id + '?' + query).catch(() => '<p class="refused">The coordinator does not answer. Move a slider to ask again.</p>'));
      region.replaceChildren(...(page.querySelector('main') || page.body).childNodes);
    });
    if ('unanswered' in region.dataset) ask[region.id](new URLSearchParams(new FormData(form)).toString());
  }
  for (const typed of form.querySelectorAll('[data-typed]')) typed.readOnly = false;
  form.addEventListener('input', event => {
    let field = event.target;
    if (field.dataset.typed) { // a typed number moves its slider, beyond the end too
      if (!field.value || !field.validity.valid) return;
      const slider = form.elements[field.dataset.typed];
      slider.max = Math.max(slider.max, field.value);
      slider.value = field.value;
      field = slider;
    } else {
      for (const typed of form.querySelectorAll('[data-typed="' + field.id + '"]')) typed.value = field.value;
    }
    const query = new URLSearchParams(new FormData(form)).toString();
    if ('reload' in field.dataset) { // another subject keeps the numbers that somebody chose
      const kept = new URLSearchParams(location.search);
      kept.set('subject', field.value);
      kept.delete('other');
      location.search = kept;
      return;
    }
    remember('?' + query);
    for (const name of (field.dataset.for || '').split(' ')) if (ask[name]) ask[name](query);
  });
}

// renew gives a region new content, and keeps the reader's place in it.
function renew(region, now) {
  const same = href => [...region.querySelectorAll('a')].filter(a => a.href === href);
  const href = document.activeElement.href, nth = same(href).indexOf(document.activeElement);
  const scrolled = [...region.querySelectorAll('.wide')].map(table => table.scrollLeft);
  region.replaceChildren(...now.childNodes);
  region.querySelectorAll('.wide').forEach((table, n) => { table.scrollLeft = scrolled[n] || 0; });
  same(href)[nth]?.focus({ preventScroll: true });
}

// Regions that show what the fleet does follow its stream of changes, and a list's form.
const live = [...document.querySelectorAll('[data-live]')];
let shown = location.search; // the address can lag behind, see remember
const stale = Object.assign(document.createElement('p'), { id: 'stale', className: 'notice', role: 'alert' });
const update = latest(async () => {
  const query = new URLSearchParams(shown), subject = document.getElementById('subject');
  query.set('live', '');
  if (subject) query.set('subject', subject.value);
  const fresh = parsed(await text(location.pathname + '?' + query).catch(() => ''));
  if (!fresh.getElementById(live[0].id)) {
    const why = 'This page may be out of date: ' + (fresh.querySelector('[role=alert]')?.textContent || 'the coordinator does not answer.');
    if (stale.textContent !== why) stale.textContent = why;
    if (!stale.isConnected) document.querySelector('main').prepend(stale);
    return;
  }
  stale.remove();
  for (const region of live) {
    const now = fresh.getElementById(region.id);
    if (now && !now.isEqualNode(region)) renew(region, now);
  }
});
if (live.length > 0) {
  const refresh = latest(async () => {
    const began = performance.now();
    await update();
    // However fast cells settle and however many there are, a page takes a tenth of a core at most.
    await new Promise(done => setTimeout(done, Math.max(1000, 10 * (performance.now() - began))));
  });
  let stream;
  const follow = () => { // only while it is seen, because a browser has just six connections for all its tabs
    stream?.close();
    if (document.hidden) return;
    stream = new EventSource('/live');
    for (const kind of ['hello', 'sweeps', 'reset', 'error']) stream.addEventListener(kind, refresh);
  };
  follow();
  document.addEventListener('visibilitychange', follow);
  setInterval(() => document.hidden || refresh(), 15000); // agents come and go without an event
}

for (const form of document.querySelectorAll('form.filters')) {
  for (const kind of ['input', 'submit']) form.addEventListener(kind, event => {
    event.preventDefault();
    const query = new URLSearchParams([...new FormData(form)].filter(([, value]) => value)).toString();
    shown = query && '?' + query;
    remember(location.pathname + shown);
    update();
  });
}

// Parts that take a while come after the page.
for (const region of document.querySelectorAll('[data-later]')) {
  text(region.dataset.later).catch(() => '<p class="refused">The coordinator does not answer. Reload the page to ask again.</p>').then(html => {
    const page = parsed(html);
    region.replaceChildren(...(page.getElementById(region.id) || page.querySelector('[role=alert]') || page.body).childNodes);
  });
}

for (const form of document.querySelectorAll('form[data-pick]')) form.addEventListener('change', () => form.requestSubmit());

// A run under a quota: the page holds the answer for every quota, so a move only
// shows another one. Where it holds one alone, each move asks for the next.
function course(section) {
  const picture = section.querySelector('.course'), slider = section.querySelector('input[type=range]'), out = section.querySelector('output');
  const bottom = +section.dataset.bottom, top = +section.dataset.top, whole = section.dataset.whole === 'true';
  const cases = [...section.querySelectorAll('.case')].map(e => ({ e, from: +e.dataset.from, to: +e.dataset.to }));
  const ask = latest(async url => {
    const fresh = parsed(await text(url)).querySelector('section.run');
    for (const part of ['.said', '.cases']) section.querySelector(part).replaceWith(fresh.querySelector(part));
  });
  function move(quota) {
    slider.value = quota;
    quota = +slider.value;
    out.textContent = quota + ' MiB';
    const y = 100 * (top - quota) / (top - bottom) + '%';
    for (const line of picture.querySelectorAll('.line')) { line.setAttribute('y1', y); line.setAttribute('y2', y); }
    if (whole) for (const c of cases) c.e.toggleAttribute('hidden', quota < c.from || quota > c.to);
    const url = new URL(location);
    url.searchParams.set('quota', quota);
    if (url.protocol !== 'file:') remember(url);
    if (!whole) ask(url.href);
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
document.querySelectorAll('section.run').forEach(course);

// A file that holds several settings shows one of them.
for (const menu of document.querySelectorAll('select[data-sections]')) {
  const show = () => document.querySelectorAll('section.run').forEach(s => s.toggleAttribute('hidden', s.dataset.conf !== menu.value));
  menu.addEventListener('change', show);
  for (const link of document.querySelectorAll('a[href^="?conf="]')) {
    link.addEventListener('click', event => { event.preventDefault(); menu.value = new URLSearchParams(link.search).get('conf'); show(); menu.scrollIntoView(); });
  }
  show();
}
