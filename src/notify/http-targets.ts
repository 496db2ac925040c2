// Posts to Slack and Alertmanager. Errors omit their URLs, which are secrets.
import { unescape } from 'node:querystring';
import { Agent, ProxyAgent, request } from 'undici';
import type { Environment } from '../daemon/config/data-directory.ts';
import { proxyFor } from '../daemon/config/proxy.ts';
import { alertmanagerBody, notificationOf, slackBody } from './messages.ts';
import { type Sender, TargetError } from './notifier.ts';

const timeoutMs = 20_000;
const retryAfterMsMax = 3_600_000;

/** @param url Read for each message, so that it can be replaced. */
export function httpSender(kind: 'slack' | 'alertmanager', url: () => Promise<URL>, environment: Environment): Sender {
  return async (alerts, cluster, nowMs) => {
    const to = await url();
    if (kind === 'alertmanager') {
      to.pathname = `${to.pathname.replace(/(?:\/api\/v2\/alerts)?\/*$/, '')}/api/v2/alerts`;
      return post(to, alertmanagerBody(alerts, cluster, nowMs), environment);
    }
    const notification = notificationOf(alerts, cluster, nowMs);
    if (notification !== undefined) await post(to, slackBody(notification), environment);
  };
}

async function post(url: URL, body: object, environment: Environment): Promise<void> {
  const { origin, password, pathname, search, username } = url;
  const proxy = proxyFor(origin, '', environment);
  const credentials = username + password && Buffer.from(unescape(`${username}:${password}`)).toString('base64');
  let dispatcher: Agent | ProxyAgent | undefined;
  try {
    dispatcher = proxy === '' ? new Agent({ allowH2: false }) : new ProxyAgent({ uri: proxy, allowH2: false });
    const {
      body: unread,
      headers,
      statusCode,
    } = await request(`${origin}${pathname}${search}`, {
      dispatcher,
      method: 'POST',
      headers: { 'content-type': 'application/json', ...(credentials && { authorization: `Basic ${credentials}` }) },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(timeoutMs),
    });
    await unread.dump();
    const retryAfterMs = Math.min(Number(headers['retry-after']) * 1_000 || 0, retryAfterMsMax);
    if (statusCode >= 300)
      throw new TargetError(`it responds with ${statusCode}; ${adviceFor(statusCode)}`, retryAfterMs);
  } catch (error) {
    if (error instanceof TargetError) throw error;
    const { code, name } = error as NodeJS.ErrnoException;
    const why = name === 'TimeoutError' ? `no response within ${timeoutMs / 1_000} s` : (code ?? name);
    throw new TargetError(`it cannot be reached (${why}); check its URL${proxy && ', the proxy'} and the network`);
  } finally {
    await dispatcher?.destroy();
  }
}

function adviceFor(status: number): string {
  if (status < 400) return 'redirects are not followed, so check its URL';
  if (status === 401 || status === 403) return 'check the credentials in its URL';
  if (status === 429) return 'it limits the rate of messages';
  return status < 500 ? 'check its URL, and that the target still exists' : 'the target has a fault';
}
