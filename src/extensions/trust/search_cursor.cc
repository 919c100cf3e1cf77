#include "extensions/trust/search_cursor.h"

namespace hansa::trust {

Result<SearchCursor::Place> SearchCursor::peek(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                               const oci::Digest& subject) {
  HANSA_TRY(auto tagged, tagged_attachment(view, repository, subject));
  if (tagged && tagged->digest != tagged_) {
    tagged_ = tagged->digest;
    tagged_slice_ = 0;
  }
  HANSA_TRY(const auto next, catalog::Reachability(view).referrers_of(repository, subject, passed_, 1,
                                                                      catalog::Reachability::Order::oldest_first));
  at_tag_ = tagged && tagged_slice_ && (at_tag_ || next.empty());
  if (at_tag_) {
    tagged->slice = tagged_slice_;
    return Place{.attachment = tagged};
  }
  if (next.empty()) return Place{.at_end = true};
  if (next.front().digest != referrer_.digest) referrer_slice_ = 0;
  referrer_ = next.front();
  HANSA_TRY(auto attachment, referrer_attachment(view, repository, referrer_.digest));
  // The other formats have a single layer.
  if (attachment && attachment->format == Format::simple_signing) attachment->slice = referrer_slice_;
  return Place{.attachment = attachment};
}

void SearchCursor::advance(bool has_more) {
  if (at_tag_) {
    tagged_slice_ = has_more ? std::optional(*tagged_slice_ + 1) : std::nullopt;
  } else {
    referrer_slice_ = has_more ? referrer_slice_ + 1 : 0;
    if (!has_more) passed_ = referrer_;
  }
  at_tag_ = !at_tag_;
}

}  // namespace hansa::trust
