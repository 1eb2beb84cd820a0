import { useSyncExternalStore, type AnchorHTMLAttributes, type MouseEvent, type ReactNode } from 'react';
import { queryString, type Params } from './api';
import { base } from './base';

const changed = 'popstate';

function subscribe(listener: () => void): () => void {
  addEventListener(changed, listener);
  return () => removeEventListener(changed, listener);
}

/** Returns the URL of a view. The segments may be any names: a tilde protects those that a browser would remove. */
export function href(segments: (string | number)[], params?: Params): string {
  const encoded = segments.map((segment) => encodeURIComponent(String(segment).replace(/^(?=~|\.{0,2}$)/, '~')));
  return `/${encoded.join('/')}${queryString(params)}`;
}

/** Returns the segments that href has made a path of. */
export function segmentsOf(path: string): string[] {
  const decode = (segment: string): string => {
    try {
      return decodeURIComponent(segment).replace(/^~/, '');
    } catch {
      return segment; // somebody typed a lone percent sign
    }
  };
  return path.split('/').filter(Boolean).map(decode);
}

/** Shows another view. With replace, the Back button skips the current one. */
export function navigate(url: string, replace = false): void {
  if (replace) history.replaceState(null, '', base + url);
  else history.pushState(null, '', base + url);
  dispatchEvent(new PopStateEvent(changed));
}

function currentPath(): string {
  return location.pathname.startsWith(base) ? location.pathname.slice(base.length) : location.pathname;
}

/** Returns the segments of the current path. */
export function useSegments(): string[] {
  return segmentsOf(useSyncExternalStore(subscribe, currentPath));
}

/** Returns a parameter of the current URL, or '' if it is missing. It is always text, so numbers keep their digits. */
export function useParam(name: string): string {
  return useSyncExternalStore(subscribe, () => new URLSearchParams(location.search).get(name) ?? '');
}

/** Changes parameters of the current URL, and removes the empty ones. With push, the Back button undoes that. */
export function setParams(params: Params, push = false): void {
  navigate(currentPath() + queryString({ ...Object.fromEntries(new URLSearchParams(location.search)), ...params }), !push);
}

/** A link to another view. */
export function Link({ to, children, ...rest }: { to: string } & AnchorHTMLAttributes<HTMLAnchorElement>): ReactNode {
  const follow = (event: MouseEvent<HTMLAnchorElement>): void => {
    rest.onClick?.(event);
    if (event.button !== 0 || event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    navigate(to);
  };
  return (
    <a {...rest} href={base + to} onClick={follow}>
      {children}
    </a>
  );
}
