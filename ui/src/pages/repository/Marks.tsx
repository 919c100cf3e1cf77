import { toggleMark, type Repository } from '../../api/search';
import { Icon } from '../../components/Icon';
import { Count } from '../../components/lists';
import { toast } from '../../components/Toasts';
import { numberText, sentence } from '../../lib/format';
import { refreshQueries, useAction } from '../../lib/query';
import { useViewer } from '../../lib/viewer';

/** The buttons that star and bookmark a repository. A visitor without an account sees only the number of stars. */
export function Marks({ repository }: { repository: Repository }) {
  const { Name, StarCount, IsStarred, IsBookmarked } = repository;
  const { run } = useAction((action: 'toggleStar' | 'toggleBookmark') =>
    toggleMark(Name, action).then(refreshQueries, (error) => toast(sentence(error.message))),
  );
  if (!useViewer().caller?.privileges.account)
    return StarCount > 0 ? <Count icon="star" count={StarCount} unit="star" /> : null;
  return (
    <div class="actions">
      <button class="button star" aria-pressed={IsStarred} onClick={() => run('toggleStar')}>
        <Icon name="star" /> Star <span class="tally">{numberText(StarCount)}</span>
      </button>
      <button class="button" aria-pressed={IsBookmarked} onClick={() => run('toggleBookmark')}>
        <Icon name="bookmark" /> Bookmark
      </button>
    </div>
  );
}
