// Buttons that change the cluster. They exist only in the playground, and send the token from this page.
import { el, text } from './dom.js';

const ERROR_MS = 10000; // the time for which an error stays, even if the pointer passes another button
const END = 'ctrl-c'; // ends a run in a terminal

export function controls(token, bar, command, result) {
  let view = null;
  let errorUntil = 0;

  // The addresses of this playground, unless they are the default ones.
  const flags = (program) => {
    const words = [];
    if (view?.pd && view.pd !== view.default_pd) words.push('--pd', quote(view.pd));
    if (program === 'ctl' && location.host !== view?.default_status) words.push('--status', quote(location.host));
    return words;
  };
  // `words` are the arguments of `tinykv ctl`; after a `!`, they are the arguments of `tinykv`.
  const commandLine = (words) => {
    if (words === END) return END;
    const [program, ...rest] = (words.startsWith('!') ? words.slice(1) : `ctl ${words}`).split(' ');
    return ['cargo tinykv', program, ...flags(program), ...rest].join(' ');
  };
  // A command and its result are always set together.
  const show = (line, said = '', isBad = false) => {
    bar.hidden = false;
    text(command, line);
    text(result, said);
    result.className = isBad ? 'bad' : '';
    errorUntil = isBad ? Date.now() + ERROR_MS : 0;
  };
  const act = async (path, line) => {
    show(line, 'sent');
    try {
      const answer = await fetch(`/control/${path}`, { method: 'POST', headers: { 'x-tinykv-token': token } });
      const said = (await answer.text()).trim();
      show(line, said || (answer.ok ? 'done' : `refused (${answer.status})`), !answer.ok);
    } catch (error) {
      show(line, `no answer: ${error.message}`, true);
    }
  };
  const now = (value) => (typeof value === 'function' ? value() : value);
  const button = (label, path, words, style = '') => {
    const preview = () => {
      const line = commandLine(now(words));
      if (line !== command.textContent && Date.now() >= errorUntil) show(line);
    };
    const press = ({ currentTarget, detail }) => {
      const isSecondClick = detail > 1;
      if (!isSecondClick && currentTarget.ariaDisabled !== 'true') act(now(path), commandLine(now(words)));
    };
    return el('button', { class: `do ${style}`, type: 'button', title: '', onclick: press, onfocus: preview, onmouseenter: preview }, label);
  };
  const follow = (next) => {
    view = next;
  };
  return { button, follow };
}

// Returns a text as one word of a shell.
export function quote(word) {
  return /^[\w.,:/-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

export function readBackButtons(box, control) {
  const words = '!bench read-back --clients 8';
  box.append(control.button('run', 'read-back/run', words), control.button('end', 'read-back/end', END));
}

export function actions(box, view, control) {
  if (!box.firstChild) {
    const clients = el('input', { class: 'narrow', type: 'number', min: 1, max: 64, value: 8, 'aria-label': 'clients' });
    const words = () => `!bench bank --clients ${clients.value}`;
    box.append(
      el('fieldset', {}, el('legend', {}, 'stores'), control.button('add an empty store', 'stores/add', 'add-store')),
      el('fieldset', {}, el('legend', {}, 'bank: transfers between 1,000 accounts, whose total must not change'), clients, ' clients ',
        control.button('run', () => `bank/run?clients=${clients.value}`, words), control.button('end', 'bank/end', END), el('b', { id: 'bank', 'aria-live': 'polite' })),
    );
  }
  text(box.querySelector('#bank'), view.bank || 'not started');
  box.querySelector('#bank').classList.toggle('bad', view.has_bank_failed);
}
