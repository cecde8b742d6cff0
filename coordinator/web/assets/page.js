'use strict';
// Without this script every form still works. With it, answers come while a slider moves, and pages follow the fleet.
//
// The templates mark regions, which the script finds again by their id in what it fetches:
//   data-live        is renewed as the fleet changes
//   data-for         on a field of the form with data-asks, names the regions that depend on it
//   data-source      has an address of its own, because its answer may take a while
//   data-unanswered  has no answer to the question on the screen yet

// All times are in milliseconds.
const pollEvery = 10000, staleAfter = 30000, longestPause = 15000, longestWait = 120000;

const form = document.querySelector('form[data-asks]');
const all = selector => [...document.querySelectorAll(selector)];
const paragraph = (className, textContent) => Object.assign(document.createElement('p'), { className, textContent });

// latest runs work once at a time, and once more if it was called meanwhile.
function latest(work) {
  let isBusy = false, isWanted = false;
  return async () => {
    isWanted = true;
    if (isBusy) return;
    isBusy = true;
    try {
      while (isWanted) {
        isWanted = false;
        await work();
      }
    } finally {
      isBusy = false;
    }
  };
}

// pauseAfter keeps a page to about a tenth of a core, however fast cells settle. A request that took very long has
// more likely waited for a stalled coordinator than worked, so the pause has a limit.
const pauseAfter = began => Math.min(longestPause, Math.max(1000, 10 * (Date.now() - began)));

// The address.

// chosen is what the reader has chosen. The address can lag behind it, see remember.
let chosen = new URLSearchParams(location.search);
let written = location.search, remembering, allowance = 20;

// remember puts the choice into the address. Browsers stop obeying a page that does so at every move of a slider, so
// after many moves it waits until the slider rests.
function remember(how = 'replaceState') {
  const write = () => {
    history[how](null, '', location.pathname + (chosen.size > 0 ? '?' + chosen : ''));
    written = location.search;
  };
  clearTimeout(remembering);
  if (allowance > 0) {
    allowance--;
    setTimeout(() => allowance++, 30000);
    write();
  } else {
    remembering = setTimeout(write, 400);
  }
}

// Back and Forward load the page of their address. The forms have autocomplete="off", or the browser would put the
// last choice back into them, above the answer to another.
addEventListener('popstate', () => { if (location.search !== written) location.reload(); });
addEventListener('pageshow', event => { if (event.persisted && form) location.reload(); });

// question returns the choice with all that the form shows, so that no default can change under it.
function question() {
  const query = new URLSearchParams(chosen);
  for (const field of form?.elements ?? []) {
    // A box for numbers hides a text like "1e", and calls itself empty.
    if (field.name && field.localName !== 'button') query.set(field.name, field.validity.badInput ? 'NaN' : field.value);
  }
  return query.toString();
}

// Fetching and showing.

// fetchPage returns {page}, or {problem} with the reason why there is none.
async function fetchPage(url, patience) {
  const waiting = setTimeout(sayStillWaiting, staleAfter);
  try {
    const answer = await fetch(url, { headers: { Accept: 'text/html' }, signal: AbortSignal.timeout(patience) });
    if (answer.redirected) {
      location.reload();
      return { problem: 'you are signed out' };
    }
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html');
    if (answer.ok) return { page };
    return { problem: page.querySelector('[role=alert]')?.textContent ?? 'the coordinator answers with the status ' + answer.status };
  } catch (_) {
    return { problem: 'the coordinator does not answer' };
  } finally {
    clearTimeout(waiting);
  }
}

function sayStillWaiting() {
  for (const note of all('[data-unanswered] > p.soft')) {
    note.textContent = `No answer after ${staleAfter / 1000} seconds: the coordinator is busy or has stalled. Still waiting …`;
  }
}

// fetchAnswer is fetchPage for the question that is on the screen when it returns.
async function fetchAnswer(address, patience = longestWait) {
  for (;;) {
    const asked = question();
    const result = await fetchPage(address + (address.includes('?') ? '&' : '?') + asked, patience);
    if (asked === question()) return result;
  }
}

// blank takes an answer away, and keeps its room so that the page does not jump.
function blank(region) {
  region.style.minHeight = region.offsetHeight + 'px';
  region.toggleAttribute('data-unanswered', true);
  region.replaceChildren(paragraph('soft after', 'Asking the coordinator …'));
}

function refuse(region, problem) {
  region.style.minHeight = '';
  region.toggleAttribute('data-unanswered', true);
  region.replaceChildren(paragraph('refused', 'No answer: ' + problem + '. Reload the page to ask again.'));
}

// locate returns a function that finds the like of an element in another version of its region.
function locate(element, region) {
  const nameOf = e => e.id || e.getAttribute('href') || e.textContent;
  const name = nameOf(element), alike = root => [...root.querySelectorAll(element.localName)].filter(e => nameOf(e) === name);
  const nth = alike(region).indexOf(element);
  return root => alike(root)[nth];
}

// renew gives a region new content, and keeps the reader's place in it.
function renew(region, now) {
  region.style.minHeight = '';
  region.removeAttribute('data-unanswered');
  region.toggleAttribute('data-live', now.hasAttribute('data-live'));
  for (const summary of region.querySelectorAll('details[open] > summary')) {
    locate(summary, region)(now)?.parentElement.toggleAttribute('open', true);
  }
  if (region.innerHTML === now.innerHTML) return;
  const findFocus = locate(document.activeElement, region);
  const scrolled = [...region.querySelectorAll('.wide')].map(table => table.scrollLeft);
  region.innerHTML = now.innerHTML;
  region.querySelectorAll('.wide').forEach((table, n) => { table.scrollLeft = scrolled[n] || 0; });
  findFocus(region)?.focus({ preventScroll: true });
  region.dispatchEvent(new Event('renewed', { bubbles: true }));
}

// Answers with an address of their own.

// fleetIndex is the position in the fleet's log that the page has seen, on a page whose answers follow it.
let fleetIndex = document.querySelector('[data-index]')?.dataset.index;
// lastAsked has the fleetIndex of each region's answer, and the time until which it is not asked again.
const lastAsked = new WeakMap(all('[data-source]').map(region => [region, { index: fleetIndex, restsUntil: 0 }]));

async function ask(region) {
  if (region.ariaBusy) return;
  region.ariaBusy = 'true';
  const index = fleetIndex, began = Date.now();
  const { page, problem } = await fetchAnswer(region.dataset.source);
  lastAsked.set(region, { index, restsUntil: Date.now() + pauseAfter(began) });
  region.ariaBusy = null;
  if (page) renew(region, page.getElementById(region.id) ?? page.body);
  else refuse(region, problem);
}

// askDue asks for the answers that are missing, or older than the fleet's last change.
function askDue() {
  for (const region of all('[data-source]')) {
    const { index, restsUntil = 0 } = lastAsked.get(region) ?? {};
    if (('unanswered' in region.dataset || index !== fleetIndex) && Date.now() >= restsUntil) ask(region);
  }
}
askDue();

// The rest of the page.

const isLive = all('[data-live]').length > 0;
const stale = Object.assign(paragraph('notice', ''), { id: 'stale', role: 'alert' });
let renewedAt = Date.now(), lastProblem;

function sayIfStale() {
  const why = lastProblem ?? (Date.now() - renewedAt > staleAfter ? 'the coordinator has not answered since' : '');
  if (!isLive || !why) return stale.remove();
  const text = `This page is from ${document.getElementById('as-of').textContent} and may be out of date: ${why}.`;
  if (stale.textContent !== text) stale.textContent = text;
  if (!stale.isConnected) document.querySelector('main').prepend(stale);
}

const update = latest(async () => {
  const { page, problem } = await fetchAnswer(location.pathname + '?live', isLive ? staleAfter : longestWait);
  const unanswered = all('[id][data-unanswered]:not([data-source])');
  lastProblem = problem;
  if (!page) {
    for (const region of unanswered) refuse(region, problem);
    return sayIfStale();
  }
  renewedAt = Date.now();
  sayIfStale();
  document.body.classList.remove('filtering');
  const asked = question();
  for (const region of new Set([...unanswered, ...isLive ? all('[data-live], #as-of') : []])) {
    const now = page.getElementById(region.id);
    if (!now) return location.reload(); // the page has another shape now
    renew(region, now);
  }
  fleetIndex = page.querySelector('[data-index]')?.dataset.index;
  if (asked !== question()) { // the form has other fields or menus now
    for (const region of all('[data-source]:not([data-unanswered])')) askAnew(region);
  }
  askDue();
});

function askAnew(region) {
  blank(region);
  if (region.dataset.source) ask(region);
  else update();
}

if (isLive) {
  const refresh = latest(async () => {
    const began = Date.now();
    await update();
    await new Promise(done => setTimeout(done, pauseAfter(began)));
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
  setInterval(() => document.hidden || refresh(), pollEvery); // agents and formulas change without such an event
  setInterval(sayIfStale, 1000);
}

// Forms.

// A slider has no name. It types into its box, and the box moves it, beyond its end too.
function matchDial(field) {
  const box = field.closest('.dial')?.querySelector('[data-typed]');
  if (!box) return field;
  const slider = document.getElementById(box.dataset.typed);
  if (field === slider) {
    box.value = slider.value;
  } else if (box.validity.valid) {
    slider.max = Math.max(slider.max, box.value);
    slider.value = box.value;
  }
  return box;
}

form?.addEventListener('input', event => {
  const field = matchDial(event.target);
  if (!field.dataset.for) return;
  if ('subject' in field.dataset) { // another subject keeps only the numbers that somebody chose, and Back undoes it
    chosen.set(field.name, field.value);
    remember('pushState');
  } else {
    chosen = new URLSearchParams(question());
    remember();
  }
  for (const id of field.dataset.for.split(' ')) askAnew(document.getElementById(id));
});

// Enter in a box would load the page again, for an answer that is on its way already.
form?.addEventListener('submit', event => { if (!event.submitter) event.preventDefault(); });

// A form with data-sends gets its answer as a new page. The old one is hidden from the first change on, and Back
// returns to the question that it answers.
for (const sender of all('form[data-sends]')) {
  sender.addEventListener('input', () => sender.classList.add('changed'));
  addEventListener('pageshow', event => {
    if (!event.persisted) return;
    sender.reset();
    sender.classList.remove('changed');
  });
}

for (const filters of all('form.filters')) {
  for (const kind of ['input', 'submit']) filters.addEventListener(kind, event => {
    event.preventDefault();
    chosen = new URLSearchParams([...new FormData(filters)].filter(([, value]) => value));
    remember();
    document.body.classList.add('filtering');
    update();
  });
}
