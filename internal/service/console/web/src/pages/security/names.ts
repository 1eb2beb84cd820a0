/** Returns a name without the spaces and invisible characters at its ends, which copying and pasting leaves behind. */
export function trimName(typed: string): string {
  return typed.replaceAll(/^[\s\p{Cc}\p{Cf}]+|[\s\p{Cc}\p{Cf}]+$/gu, '');
}

/** Returns the name of a user that was typed as a name, or as a principal such as User:alice. */
export function userName(typed: string): string {
  return trimName(trimName(typed).replace(/^User:/, ''));
}

/** Returns an address or a range without the port that the list of clients prints. It is empty for all addresses. */
export function hostOf(typed: string): string {
  const host = trimName(typed);
  if (host.toLowerCase() === 'anywhere') return '';
  return /^\[(.+)\]:\d+$/.exec(host)?.[1] ?? /^([\d.]+):\d+$/.exec(host)?.[1] ?? host;
}

/** Returns a resource as commands name it. The name may begin with its kind, as the list of ACLs prints it. */
export function joinResource(kind: string, typed: string): string {
  if (kind === 'cluster') return kind;

  const name = trimName(typed);
  return name.startsWith(`${kind}:`) ? name : `${kind}:${name}`;
}

/** Undoes joinResource. */
export function splitResource(resource: string): [kind: string, name: string] {
  const [kind = '', ...rest] = resource.split(':');
  const name = rest.join(':');
  return [kind, name.startsWith(`${kind}:`) ? resource : name];
}
