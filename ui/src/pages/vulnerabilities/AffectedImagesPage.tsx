// The page of one vulnerability, which lists the images that have it by namespace and repository.
import { fetchAdvisory } from '../../api/vulnerabilities';
import { Card, Fact } from '../../components/display';
import { Icon } from '../../components/Icon';
import { SeverityBadge } from '../../components/Severity';
import { Async } from '../../components/states';
import { TextOrLink } from '../../components/TextOrLink';
import { shortDigest } from '../../lib/format';
import { useTitle } from '../../lib/hooks';
import { useQuery } from '../../lib/query';
import { FindingList } from './FindingList';
import { Packages } from './Packages';

function Description({ id }: { id: string }) {
  const found = useQuery(['advisory', id], (signal) => fetchAdvisory(id, signal));
  return (
    <Async query={found}>
      {(one) =>
        one && (
          <Card title={one.title || one.id} aside={<SeverityBadge severity={one.severity} />}>
            <div class="card-body advisory">
              <p>{one.description || 'The database has no description.'}</p>
              <dl class="facts">
                <Fact name={`Packages in ${one.example.repository}@${shortDigest(one.example.digest)}`}>
                  <Packages packages={one.packages} />
                </Fact>
                {one.reference && (
                  <Fact name="Advisory">
                    <TextOrLink text={one.reference} />
                  </Fact>
                )}
              </dl>
            </div>
          </Card>
        )
      }
    </Async>
  );
}

export function AffectedImagesPage({ id }: { id: string }) {
  useTitle(id);
  return (
    <>
      <div class="page-head">
        <span class="emblem">
          <Icon name="shield" />
        </span>
        <div>
          <h1>{id}</h1>
          <p class="subtitle">The images that have this vulnerability, among those that you may read</p>
        </div>
      </div>
      <Description id={id} />
      <FindingList key={id} scope={{ id }} />
    </>
  );
}
