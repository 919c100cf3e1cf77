// The users that the registry keeps in its metadata.
import { withQuery } from '../lib/router';
import type { Answer, Body, Schema } from './answers';
import { request, requestJson } from './http';

export type LocalUser = Schema<'User'>;

export type UserChange = Omit<Body<'changeUser'>, 'version'>;

const usersPath = '/v2/_hansa/admin/users';
const pathOf = (user: LocalUser) => `${usersPath}/${encodeURIComponent(user.name)}`;
const importTimeoutMs = 300_000;

export const fetchUsers = (filter: { prefix: string; last: string; n: number }, signal: AbortSignal) =>
  requestJson<Answer<'listUsers'>>(withQuery(usersPath, filter), { signal });

export const createUser = (name: string, values: UserChange) =>
  request(usersPath, { method: 'POST', body: { name, ...values } });

/** Fails with status 409 if the user has changed since it was loaded, as does deleteUser(). */
export const changeUser = (user: LocalUser, change: UserChange) =>
  request(pathOf(user), { method: 'PATCH', body: { ...change, version: user.version } });

export const deleteUser = (user: LocalUser) =>
  request(withQuery(pathOf(user), { version: user.version }), { method: 'DELETE' });

export const importUsers = (htpasswd: string) =>
  requestJson<Answer<'importUsers'>>('/v2/_hansa/admin/user-imports', {
    method: 'POST',
    body: { htpasswd },
    timeoutMs: importTimeoutMs,
  });

export const changeOwnPassword = (currentPassword: string, change: UserChange) =>
  request('/v2/_hansa/me/password', { method: 'PUT', body: { currentPassword, ...change } });
