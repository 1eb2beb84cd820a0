import { post } from '../lib/api';
import { base } from '../lib/base';
import { navigate } from '../lib/router';

const viewKey = 'klamm-view-after-login';

/** Leaves for the provider's login page, and remembers the current view. */
export async function beginLogin(): Promise<void> {
  const { url } = await post<{ url: string }>('/login/begin', {});
  sessionStorage.setItem(viewKey, location.pathname.slice(base.length).replace(/^\/*/, '/') + location.search);
  location.assign(url);
}

/** Completes a login if the provider has sent the browser here, and returns to that view. It throws if the login fails. */
export async function finishLogin(): Promise<void> {
  if (location.pathname !== `${base}/login/callback`) return;

  const query = location.search.slice(1);
  navigate(sessionStorage.getItem(viewKey) ?? '/', true); // this also takes the code out of the history
  sessionStorage.removeItem(viewKey);
  await post('/login/finish', { query });
}
