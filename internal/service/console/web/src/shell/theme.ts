/** A colour scheme. */
export type Theme = 'light' | 'dark';

const key = 'klamm.theme';

function saved(): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    return null; // the browser blocks storage
  }
}

function systemTheme(): Theme {
  return matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
}

/** Returns the theme that the user has chosen, or else the system's. */
export function currentTheme(): Theme {
  const chosen = document.documentElement.dataset.theme;
  return chosen === 'dark' || chosen === 'light' ? chosen : systemTheme();
}

/** Applies the theme that the user has chosen earlier. */
export function applyTheme(): void {
  const chosen = saved();
  if (chosen) document.documentElement.dataset.theme = chosen;
}

/** Changes to the other theme, and remembers that. A change to the system's theme forgets the choice, so the page follows the system again. */
export function toggleTheme(): void {
  const next = currentTheme() === 'dark' ? 'light' : 'dark';
  const followsSystem = next === systemTheme();
  if (followsSystem) delete document.documentElement.dataset.theme;
  else document.documentElement.dataset.theme = next;

  try {
    if (followsSystem) localStorage.removeItem(key);
    else localStorage.setItem(key, next);
  } catch {
    // The choice then lasts until the page is loaded again.
  }
}
