import type { ApiKey } from '../../api/accounts';
import { Table, Time } from '../../components/display';
import { EmptyState } from '../../components/states';
import { RevokeButton } from './RevokeButton';

export function KeyTable({
  keys,
  collection,
  showsUsers,
}: {
  keys: ApiKey[];
  collection: string;
  showsUsers?: boolean;
}) {
  if (keys.length === 0) {
    return (
      <EmptyState icon="key" title="There are no API keys">
        <p>A key takes the place of a password in docker, Helm and CI jobs.</p>
      </EmptyState>
    );
  }
  return (
    <Table label="Table of API keys">
      <thead>
        <tr>
          {showsUsers && <th scope="col">User</th>}
          <th scope="col">Key</th>
          <th scope="col">Scopes</th>
          <th scope="col">Last used</th>
          <th scope="col">Expires</th>
          <td />
        </tr>
      </thead>
      <tbody>
        {keys.map((key) => (
          <tr key={key.uuid}>
            {showsUsers && <td>{key.user}</td>}
            <th scope="row">
              {key.label || key.uuid}
              <span class="detail">
                created <Time time={key.createdAt} />
              </span>
            </th>
            <td>
              {key.scopes?.length ? (
                <ul class="chips">
                  {key.scopes.map((scope) => (
                    <li key={scope} class="chip">
                      {scope}
                    </li>
                  ))}
                </ul>
              ) : (
                'All rights of the user'
              )}
            </td>
            <td>
              <Time time={key.lastUsed} otherwise="never" />
            </td>
            <td>
              {key.isExpired ? <span class="bad">expired</span> : <Time time={key.expirationDate} otherwise="never" />}
              {key.suspended && <div class="bad">suspended</div>}
              {key.loginNeededBy && (
                <div>
                  needs a login by <Time time={key.loginNeededBy} />
                </div>
              )}
            </td>
            <td class="control">
              <RevokeButton
                collection={collection}
                id={key.uuid}
                what={`the key ${key.label || key.uuid}${showsUsers ? ` of ${key.user}` : ''}`}
                consequence="Every client that uses this key loses its access at once."
              />
            </td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
