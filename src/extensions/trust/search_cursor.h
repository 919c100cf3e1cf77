// SearchCursor goes through all signatures of an image from the oldest on, in as many requests as needed. Whatever is
// attached later lies ahead of it, so nothing needs a second look. Private to this module.
//
// Thread safety: it is a value. The methods follow the rules of catalog::Snapshot.
#pragma once

#include <cstddef>
#include <optional>

#include "extensions/trust/attachments.h"

namespace hansa::trust {

class SearchCursor {
 public:
  struct Place {
    bool at_end = false;
    std::optional<Attachment> attachment = std::nullopt;  // Unset for a referrer that is no signature.
  };
  // Returns the next slice to examine. That is the same until advance() is called, unless it is deleted.
  Result<Place> peek(catalog::Snapshot& view, const oci::RepositoryName& repository, const oci::Digest& subject);
  // Moves past what peek() has returned. `has_more` says that its manifest has a further slice.
  void advance(bool has_more);

 private:
  // The tag and the referrers take turns, so that neither can keep the search from the other.
  bool at_tag_ = true;
  std::optional<oci::Digest> tagged_;
  std::optional<std::size_t> tagged_slice_;  // Unset after the last one.
  std::optional<catalog::Reachability::Arrival> passed_;
  catalog::Reachability::Arrival referrer_;
  std::size_t referrer_slice_ = 0;
};

}  // namespace hansa::trust
