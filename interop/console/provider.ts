import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import OpenID from 'oidc-provider';

/** What a client must ask for to get a token for the brokers. */
export const resource = 'urn:example:kafka';

const form = '<form><label>Account <input name="account"></label><button>Continue</button></form>';

/** A real OpenID Connect provider. It is on 127.0.0.1, which to a browser is another site than localhost. */
export class Provider {
  issuer = '';
  /** The groups of each account. */
  readonly accounts = new Map<string, string[]>();
  /** Replaces claims of access tokens. */
  claims: Record<string, unknown> = {};
  /** The lifetime of access tokens. */
  seconds = 6;
  down = false;
  /** All tokens that it has issued. */
  readonly tokens: string[] = [];
  refreshes = 0;
  revocations = 0;
  private readonly server = createServer();

  /** Starts with the client console, which is a public one unless it has a secret. */
  async start(consoleURL: string, secret?: string): Promise<void> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening');
    this.issuer = `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;

    const openid = new OpenID(this.issuer, this.configuration(consoleURL, secret));
    openid.on('grant.success', ({ body, oidc }) => {
      this.tokens.push(body.access_token, body.id_token, body.refresh_token);
      if (oidc.params.grant_type === 'refresh_token') this.refreshes++;
    });
    openid.on('grant.revoked', () => this.revocations++);

    const handle = openid.callback();
    this.server.on('request', (request, response) => {
      if (this.down) response.writeHead(503).end();
      else if (request.url?.startsWith('/interaction/')) void interact(openid, request, response);
      else void handle(request, response);
    });
  }

  close(): void {
    this.server.close().closeAllConnections();
  }

  private configuration(consoleURL: string, secret?: string): object {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const client = {
      client_id: 'console',
      client_secret: secret,
      token_endpoint_auth_method: secret ? 'client_secret_basic' : 'none',
      grant_types: ['authorization_code', 'refresh_token'],
      redirect_uris: [`${consoleURL}/login/callback`],
    };
    const brokers = { scope: '', audience: 'kafka', accessTokenFormat: 'jwt' };

    return {
      clients: [client],
      jwks: { keys: [privateKey.export({ format: 'jwk' })] },
      cookies: { keys: ['for tests'] },
      pkce: { required: () => true },
      rotateRefreshToken: true, // and revoke the grant if one is used twice
      ttl: { AccessToken: () => this.seconds, IdToken: 600, RefreshToken: 600, Interaction: 600, Session: 600, Grant: 600 },
      features: {
        devInteractions: { enabled: false },
        revocation: { enabled: true },
        resourceIndicators: { getResourceServerInfo: () => brokers },
      },
      findAccount: (_: unknown, sub: string) => this.accounts.has(sub) ? { accountId: sub, claims: () => ({ sub }) } : undefined,
      formats: {
        customizers: {
          jwt: (_context: unknown, _token: unknown, { payload }: { payload: { sub: string } }) => {
            Object.assign(payload, { groups: this.accounts.get(payload.sub) }, this.claims);
          },
        },
      },
      renderError: (context: { body: unknown }, error: unknown) => {
        context.body = error;
      },
    };
  }
}

/** Asks for an account, which consents to everything. */
async function interact(openid: OpenID, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const accountId = new URL(request.url ?? '', openid.issuer).searchParams.get('account');
  if (!accountId) {
    response.setHeader('Content-Type', 'text/html').end(form);
    return;
  }

  const grant = new openid.Grant({ accountId, clientId: 'console' });
  grant.addOIDCScope('openid profile offline_access');
  await openid.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}
