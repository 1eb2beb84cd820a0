/** The path before the page's own, without a last slash: a proxy's prefix, and the cluster if there are several. */
export const base = typeof document === 'undefined' ? '' : new URL(document.baseURI).pathname.replace(/\/$/, '');
