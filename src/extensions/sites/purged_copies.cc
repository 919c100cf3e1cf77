#include "extensions/sites/purged_copies.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "catalog/query/history.h"
#include "catalog/query/image_parts.h"
#include "catalog/query/purges.h"
#include "extensions/history/traced_content.h"

namespace hansa::sites {
namespace {

std::string part_name(const oci::RepositoryName& repository, const oci::Digest& digest) {
  return repository.text() + "@" + digest.text();
}

struct Users {
  std::vector<catalog::ParentName> present;
  std::vector<catalog::ParentName> deleted;  // Without the purged ones.
};

// Returns the manifests of all repositories that are or reference `digest`, except those of `purged_parts`.
Result<Users> other_users(catalog::Snapshot& view, const oci::Digest& digest,
                          const std::set<std::string>& purged_parts) {
  HANSA_TRY(const auto users, catalog::History(view).users_of(digest, nullptr, history::all_users));
  Users others;
  for (const catalog::ParentName& user : users) {
    if (purged_parts.contains(part_name(user.repository, user.digest))) continue;
    HANSA_TRY(const auto present, view.manifest(user.repository, user.digest));
    HANSA_TRY(const bool is_deleted, present ? false : history::is_kept(view, user.repository, user.digest));
    if (present) others.present.push_back(user);
    if (is_deleted) others.deleted.push_back(user);
  }
  return others;
}

// Adds `image` and its attachments at any depth to `copies`, as far as they are in `only_here`.
Result<void> add_with_attachments(catalog::Snapshot& view, const catalog::ParentName& image, const std::string& purge,
                                  const std::set<std::string>& only_here, std::map<std::string, std::string>& copies) {
  for (std::vector open{image.digest}; !open.empty();) {
    const oci::Digest digest = std::move(open.back());
    open.pop_back();
    const std::string part = part_name(image.repository, digest);
    if (!only_here.contains(part) || !copies.emplace(part, purge).second) continue;
    const auto attachments = catalog::attachments_of(view, image.repository, digest);
    if (!attachments && attachments.error().code == ErrorCode::too_many) continue;  // A pusher must not block a rejoin.
    if (!attachments) return attachments.error();
    for (const catalog::AttachedManifest& attachment : *attachments) open.push_back(attachment.digest);
  }
  return {};
}

}  // namespace

Result<std::map<std::string, std::string>> find_purged_copies(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                              const std::set<oci::Digest>& purged,
                                                              const std::set<std::string>& only_here) {
  // 1. List the content of each purge.
  HANSA_TRY(auto roots, catalog::logged_purges(view, name));
  roots.insert(purged.begin(), purged.end());
  std::map<oci::Digest, history::TracedContent> contents;
  std::set<std::string> purged_parts;
  for (const oci::Digest& root : roots) {
    HANSA_TRY(contents[root], history::content_below(view, name, root));
    for (const oci::Digest& digest : contents[root].digests) purged_parts.insert(part_name(name, digest));
  }
  // 2. Find the other manifests with that content.
  const auto is_only_here = [&](const catalog::ParentName& user) {
    return only_here.contains(part_name(user.repository, user.digest));
  };
  std::map<std::string, std::string> copies;
  for (const auto& [root, content] : contents) {
    for (const oci::Digest& digest : content.digests) {
      HANSA_TRY(const auto child, view.manifest(name, digest));
      if (digest != root && child) continue;  // Its blobs find its copies, and another index may list it rightly.
      HANSA_TRY(const auto users, other_users(view, digest, purged_parts));
      if (digest != root && !std::ranges::all_of(users.present, is_only_here)) continue;
      for (const catalog::ParentName& user : users.present)
        HANSA_RETURN_IF_ERROR(add_with_attachments(view, user, part_name(name, root), only_here, copies));
      for (const catalog::ParentName& user : users.deleted)
        copies.emplace(part_name(user.repository, user.digest), part_name(name, root));
    }
  }
  return copies;
}

}  // namespace hansa::sites
