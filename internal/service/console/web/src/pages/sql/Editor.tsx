import { autocompletion } from '@codemirror/autocomplete';
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { SQLDialect, StandardSQL } from '@codemirror/lang-sql';
import { HighlightStyle, syntaxHighlighting } from '@codemirror/language';
import { StateEffect, StateField, type Extension, type Text } from '@codemirror/state';
import { Decoration, EditorView, highlightSpecialChars, keymap, lineNumbers, placeholder, type DecorationSet } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import { useEffect, useEffectEvent, useRef, type ReactNode } from 'react';
import type { Place } from './api';
import { complete } from './completion';

/** Only for the colours. The server knows the grammar. */
const dialect = SQLDialect.define({
  ...StandardSQL.spec,
  identifierQuotes: '`"',
  types: 'array bigint boolean bytes date decimal double int integer map string struct time timestamp varchar',
  keywords: `advance all alter and as assert beginning between by case cast changes connector create define delete describe distinct drop else emit
    end exists explain extended false final from full functions grace group having hopping if in inner insert into is join key left like limit not
    null offset on or order outer partition pause period primary print queries replace resume retention right select session set show sink size
    source stream streams table tables terminate then topic topics true tumbling type values when where window with within`.replace(/\s+/g, ' '),
});

const colours = HighlightStyle.define([
  { tag: [tags.keyword, tags.typeName, tags.bool, tags.null], color: 'var(--accent)' },
  { tag: tags.string, color: 'var(--good)' },
  { tag: tags.special(tags.string), color: 'var(--text)' },
  { tag: tags.comment, color: 'var(--muted)' },
]);

const theme = EditorView.theme({
  '&': { border: 'var(--border)', borderRadius: '6px', background: 'var(--surface)' },
  '&.cm-focused': { outline: '2px solid var(--accent)' },
  '.cm-scroller': { maxHeight: '50vh', borderRadius: '6px', font: 'var(--mono)' },
  '.cm-content': { minHeight: '158px', padding: '8px 0', caretColor: 'var(--text)' },
  '.cm-gutters': { border: 'none', background: 'none', color: 'var(--muted)' },
  '.cm-lineNumbers .cm-gutterElement': { padding: '0 4px 0 12px' },
  '.cm-placeholder': { color: 'var(--muted)' },
  '.cm-mistake': { textDecoration: 'underline wavy var(--error)', textUnderlineOffset: '3px' },
  '.cm-tooltip': { border: 'var(--border)', borderRadius: '6px', background: 'var(--surface)', boxShadow: 'var(--shadow)' },
  '.cm-tooltip.cm-tooltip-autocomplete > ul': { maxHeight: 'none', borderRadius: '6px', font: 'var(--mono)' },
  '.cm-tooltip.cm-tooltip-autocomplete > ul > li': { padding: '2px 8px' },
  '.cm-tooltip-autocomplete ul li[aria-selected]': { background: 'var(--selected)', color: 'var(--text)' },
  '.cm-completionDetail': { color: 'var(--muted)', fontStyle: 'normal' },
});

function offsetOf(text: Text, place: Place): number {
  const line = text.line(Math.min(Math.max(place.line, 1), text.lines));
  return line.from + [...line.text].slice(0, place.column - 1).join('').length;
}

const markMistake = StateEffect.define<number | undefined>();

/** Underlines the word with the error until the text changes. */
const mistakes = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update(marks, transaction) {
    const effect = transaction.effects.find((one) => one.is(markMistake));
    if (!effect) return transaction.docChanged ? Decoration.none : marks;
    const { state } = transaction;
    if (effect.value === undefined || state.doc.length === 0) return Decoration.none;
    const from = Math.min(effect.value as number, state.doc.length - 1);
    return Decoration.set(Decoration.mark({ class: 'cm-mistake' }).range(from, Math.max(state.wordAt(from)?.to ?? 0, from + 1)));
  },
  provide: (field) => EditorView.decorations.from(field),
});

/** Types over a selection. Chromium would copy its colour into an inline style, which the content policy blocks and reports. */
function replaceSelection({ inputType, data }: InputEvent, view: EditorView): boolean {
  if (inputType !== 'insertText' || data === null || view.state.selection.main.empty) return false;

  view.dispatch(view.state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true });
  return true;
}

function extensions(onChange: (text: string) => void, onRun: () => void): Extension {
  const run = (): boolean => {
    onRun();
    return true;
  };
  return [
    EditorView.cspNonce.of(document.querySelector<HTMLMetaElement>('meta[name="style-nonce"]')?.content ?? ''),
    EditorView.contentAttributes.of({ 'aria-label': 'Statements', tabindex: '0' }),
    EditorView.updateListener.of((update) => {
      if (update.docChanged) onChange(update.state.doc.toString());
    }),
    EditorView.domEventHandlers({ beforeinput: replaceSelection }),
    keymap.of([{ key: 'Mod-Enter', run }, ...defaultKeymap, ...historyKeymap]),
    autocompletion({ override: [complete], icons: false, maxRenderedOptions: 10 }),
    placeholder('Type a statement, such as SELECT * FROM orders EMIT CHANGES;'),
    [history(), lineNumbers(), highlightSpecialChars(), EditorView.lineWrapping, dialect.language, syntaxHighlighting(colours), theme, mistakes],
  ];
}

interface EditorProps {
  /** Replaces the text whenever it is another object. The editor owns the text, so a late render cannot undo typing. */
  loaded: { text: string };
  onChange: (value: string) => void;
  onRun: () => void;
  /** Gets the cursor and a mark. */
  mistake?: Place;
}

/** The editor for statements. Tab leaves it, and Ctrl-Enter runs them. */
export default function Editor({ loaded, onChange, onRun, mistake }: EditorProps): ReactNode {
  const parent = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const changed = useEffectEvent(onChange);
  const run = useEffectEvent(onRun);
  useEffect(() => {
    const created = new EditorView({ parent: parent.current ?? undefined, extensions: extensions((text) => changed(text), () => run()) });
    view.current = created;
    return () => created.destroy();
  }, []);
  useEffect(() => {
    view.current?.dispatch({ changes: { from: 0, to: view.current.state.doc.length, insert: loaded.text } });
  }, [loaded]);
  useEffect(() => {
    const at = mistake && view.current ? offsetOf(view.current.state.doc, mistake) : undefined;
    view.current?.dispatch({ effects: markMistake.of(at), selection: at === undefined ? undefined : { anchor: at }, scrollIntoView: at !== undefined });
  }, [mistake]);
  return <div ref={parent} />;
}
