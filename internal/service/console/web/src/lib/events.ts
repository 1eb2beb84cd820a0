import { ApiError, lostConnection, send, type Problem } from './api';

/** The server sends a heartbeat every five seconds. */
const silenceMs = 20_000;

/**
 * Reads server-sent events until the server ends them, and throws an ApiError if it fails or goes away. With a body, the request
 * is a POST. Keep one stream open at a time: a browser has six connections to a host, for all its tabs.
 */
export async function readEvents(url: string, body: unknown, signal: AbortSignal, onEvent: (event: string, data: unknown) => void): Promise<void> {
  const response = await send(url, body, signal);
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  if (!reader) throw lostConnection();
  const cancel = (): void => void reader.cancel().catch(() => undefined);
  let pending = '';
  try {
    for (;;) {
      const silence = setTimeout(cancel, silenceMs);
      const chunk = await reader.read().catch(() => undefined);
      clearTimeout(silence);
      signal.throwIfAborted();
      if (!chunk || chunk.done) throw lostConnection();
      const blocks = (pending + chunk.value).split('\n\n');
      pending = blocks.pop() ?? '';
      for (const block of blocks.filter((text) => text.startsWith('event: '))) {
        const lineEnd = block.indexOf('\n');
        const event = block.slice('event: '.length, lineEnd);
        const data: unknown = JSON.parse(block.slice(lineEnd + '\ndata: '.length));
        if (event === 'end') return;
        if (event === 'error') throw new ApiError(response.status, data as Problem);
        onEvent(event, data);
      }
    }
  } finally {
    cancel();
  }
}
