#include "extensions/push_mirror/purge_relay.h"

#include <fmt/core.h>

#include <algorithm>

#include "extensions/push_mirror/state/commits.h"
#include "extensions/push_mirror/state/item_reader.h"

namespace hansa::push_mirror {

std::vector<std::string> PurgeRelay::locations_of(const oci::RepositoryName& repository) const {
  std::vector<std::string> locations;
  for (const auto& mirror : mirrors_.all()) {
    const auto destination = mirror->rule.destination(repository);
    if (destination) locations.push_back(mirror->rule.target->location(*destination));
  }
  return locations;
}

bool PurgeRelay::sends_purges(const oci::RepositoryName& repository) const {
  return std::ranges::any_of(mirrors_.all(), [&](const auto& mirror) {
    return mirror->rule.settings.deletes && mirror->rule.destination(repository);
  });
}

io::Task<Result<void>> PurgeRelay::check_purges_sent() {
  const auto may_be_purge = [](const ItemId& id, const Backlog::Entry& entry) {
    return id.tag() == nullptr && entry.pushed == 0;
  };
  const Mirrors::List mirrors = mirrors_.all();
  for (const auto& mirror : mirrors) {
    if (!mirror->rule.settings.deletes) continue;
    HANSA_CO_RETURN_IF_ERROR(co_await mirror->backlog.catch_up());
    const std::vector<ItemId> ids = mirror->backlog.find(may_be_purge);
    for (const ItemId& id : ids) {
      HANSA_CO_TRY(const Item item, read_item(mirror->rule, id));
      if (!is_unsent_purge(item)) continue;
      co_return make_error(
          ErrorCode::wrong_state, Subject::request,
          fmt::format("the push mirror {0} has not sent the purge of {1}; wait for its target, or run `hansa "
                      "push-mirrors resolve {0} --image {1} --keep target` at the primary and repeat the purge later",
                      mirror->rule.settings.name, id.text()));
    }
  }
  co_return {};
}

io::Task<Result<void>> PurgeRelay::relay_purge(oci::RepositoryName repository, std::set<oci::Digest> manifests) {
  std::vector<ItemId> ids;
  for (const oci::Digest& digest : manifests) ids.push_back({repository, digest});
  const Mirrors::List mirrors = mirrors_.all();
  for (const auto& mirror : mirrors) {
    if (mirror->rule.settings.deletes)
      HANSA_CO_RETURN_IF_ERROR(co_await edit_items(mirror->rule, ids, push_mirror::relay_purge));
  }
  co_return {};
}

}  // namespace hansa::push_mirror
