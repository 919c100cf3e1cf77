// API keys and sessions: those of the caller and, for administrators, those of all users.
import { withQuery } from '../lib/router';
import type { Answer, Body, Schema } from './answers';
import { request, requestJson } from './http';

export type ApiKey = Schema<'ApiKey'>;
export type Session = Schema<'Session'>;

export type NewApiKey = Body<'createApiKey'>;

/** One page of a list. `next` is the cursor of the next page, if there is one. */
export type Listing = Partial<Answer<'listAllApiKeys'> & Answer<'listAllSessions'>>;

export const collections = {
  ownKeys: '/zot/auth/apikey',
  ownSessions: '/zot/auth/sessions',
  allKeys: '/v2/_hansa/admin/apikeys',
  allSessions: '/v2/_hansa/admin/sessions',
};

export const fetchListing = (collection: string, filter: { user?: string; last?: string }, signal: AbortSignal) =>
  requestJson<Listing>(withQuery(collection, filter), { signal });

export const revoke = (collection: string, id: string) => request(withQuery(collection, { id }), { method: 'DELETE' });

/** Creates a key and returns its secret, which the registry never shows again. */
export async function createApiKey(key: NewApiKey): Promise<string> {
  return (await requestJson<ApiKey>(collections.ownKeys, { method: 'POST', body: key })).apiKey!;
}
