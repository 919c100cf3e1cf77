// Namespaces with their members, robots and repositories.
import { withQuery } from '../lib/router';
import type { Entry } from '../model/restrictions';
import type { Answer, Body, ItemOf, Schema } from './answers';
import { ApiError, request, requestJson } from './http';

export type Role = Member['role'];
export type Visibility = Namespace['visibility'];
export type NamespaceSummary = ItemOf<Answer<'listNamespaces'>['namespaces']>;

/** Has either `user` or `group`. A robot of another namespace is a user of the source "robot". */
export type Member = ItemOf<Namespace['members']>;

/** A caller without a role gets none of the optional fields. */
export type Namespace = Schema<'Namespace'>;

export type NamespaceChange = Omit<Body<'changeNamespace'>, 'confirm' | 'deleted' | 'version'>;

export type NamespaceListing = Answer<'listNamespaces'>;
export type Robot = Schema<'Robot'>;

type Rotation = Body<'rotateRobot'>;

export type RobotChange = Omit<Body<'changeRobot'>, 'version'>;

export type DescribedRepository = Schema<'DescribedRepository'>;
export type RetentionPreview = Answer<'previewRetention'>;
export type Decision = Answer<'canI'>;

const namespacesPath = '/v2/_hansa/namespaces';
const pathOf = (name: string, ...rest: string[]) => [namespacesPath, name, ...rest].join('/');
const maxNameLength = 64;
const previewTimeoutMs = 300_000;

export const namespaceOf = (repository: string) => repository.split('/')[0]!;

export const fetchNamespaces = (
  filter: { prefix?: string; names?: string; member?: string; own?: string; last?: string; n?: number },
  signal: AbortSignal,
) => requestJson<NamespaceListing>(withQuery(namespacesPath, filter), { signal });

/** Returns the visibility of at most 100 namespaces, as far as they exist and the caller may see them. */
export async function fetchVisibilities(wanted: string[], signal: AbortSignal) {
  const names = wanted.filter((name) => name.length <= maxNameLength).join();
  const found = names ? (await fetchNamespaces({ names }, signal)).namespaces : [];
  return new Map(found.map(({ name, visibility }) => [name, visibility]));
}

export const fetchNamespace = (name: string, signal?: AbortSignal) => requestJson<Namespace>(pathOf(name), { signal });

/** Without `confirm`, it fails at that field if the namespace would cover existing repositories or rules. */
export const createNamespace = (name: string, values: NamespaceChange, confirm: boolean) =>
  request(namespacesPath, { method: 'POST', body: { name, ...values, confirm } });

/**
 * Fails with status 409 at the field "version" if one of the values to be set is no longer as in `seen`. The version
 * of `seen` would not do for that, because it also ends with a change of any other value. Without `confirm`, it
 * fails at that field if no owner would remain.
 */
export async function changeNamespace(seen: Namespace, change: NamespaceChange, confirm = false) {
  const current = await fetchNamespace(seen.name);
  for (const key of Object.keys(change) as (keyof NamespaceChange)[]) {
    if (JSON.stringify(current[key]) !== JSON.stringify(seen[key])) {
      throw new ApiError(`${key} has been changed meanwhile`, 409, '', '', 'version');
    }
  }
  await request(pathOf(seen.name), { method: 'PATCH', body: { ...change, version: current.version, confirm } });
}

/** Without `purge`, it can be restored for the minimum time of the history. */
export const deleteNamespace = ({ name, version }: Namespace, purge = false) =>
  request(withQuery(pathOf(name), { version, purge: String(purge) }), { method: 'DELETE' });

export const restoreNamespace = ({ name, version }: Namespace) =>
  request(pathOf(name), { method: 'PATCH', body: { deleted: false, version } });

export const addMember = (namespace: string, member: Body<'setMember'>) =>
  request(pathOf(namespace, 'members'), { method: 'PUT', body: member });

export const removeMember = (namespace: string, { user, group, source }: Member, confirm: boolean) =>
  request(withQuery(pathOf(namespace, 'members'), { user, group, source, confirm: String(confirm) }), {
    method: 'DELETE',
  });

export const fetchRobots = async (namespace: string, signal: AbortSignal) =>
  (await requestJson<Answer<'listRobots'>>(pathOf(namespace, 'robots'), { signal })).robots;

export const createRobot = (namespace: string, name: string, values: RobotChange) =>
  requestJson<Robot>(pathOf(namespace, 'robots'), { method: 'POST', body: { name, ...values } });

export const changeRobot = (namespace: string, { name, version }: Robot, change: RobotChange) =>
  request(pathOf(namespace, 'robots', name), { method: 'PATCH', body: { ...change, version } });

export const rotateRobot = (namespace: string, { name }: Robot, body: Rotation) =>
  requestJson<Robot>(pathOf(namespace, 'robots', name, 'secret'), { method: 'POST', body });

export const revokeOldSecret = (namespace: string, { name }: Robot) =>
  request(pathOf(namespace, 'robots', name, 'old-secret'), { method: 'DELETE' });

export const deleteRobot = (namespace: string, { name }: Robot) =>
  request(pathOf(namespace, 'robots', name), { method: 'DELETE' });

export const fetchRepositories = (
  namespace: string,
  filter: { last?: string; repository?: string; n?: number },
  signal?: AbortSignal,
) => requestJson<Answer<'listNamespaceRepositories'>>(withQuery(pathOf(namespace, 'repositories'), filter), { signal });

/** Fails with status 404 if the repository is in no namespace. */
export const fetchDescription = async (repository: string, signal?: AbortSignal) =>
  (await fetchRepositories(namespaceOf(repository), { repository }, signal)).repositories[0] ?? null;

export const describeRepository = ({ name, version }: DescribedRepository, description: string) =>
  request(pathOf(namespaceOf(name), 'repositories'), {
    method: 'PUT',
    body: { repository: name, description, version },
  });

export const previewRetention = (namespace: string, retention: Entry[], signal?: AbortSignal) =>
  requestJson<RetentionPreview>(pathOf(namespace, 'retention-preview'), {
    method: 'POST',
    body: { retention },
    signal,
    timeoutMs: previewTimeoutMs,
  });

/** `as` names another user or a robot, for administrators and the owners of its namespace. */
export const fetchDecision = (question: { action: string; repository: string; as: string }) =>
  requestJson<Decision>(withQuery('/v2/_hansa/can-i', question));
