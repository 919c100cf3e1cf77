#include "catalog/query/reachability.h"

#include <algorithm>
#include <limits>
#include <map>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "catalog/internal_repository.h"
#include "catalog/view/interning.h"

namespace hansa::catalog {
namespace {

constexpr std::size_t max_tag_search_steps = 32;  // Manifests that one search for a tag visits.
constexpr std::int64_t max_tag_search_fanout = 8;

// Each lists the manifests that keep digest ?1 in repository ?2, at most ?3 and the newest first.
constexpr std::string_view blob_parents_query =
    "SELECT h.digest FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
    "WHERE r.digest=?1 AND r.repo=?2 AND r.kind<2 AND h.manifest_create>0 ORDER BY r.parent DESC LIMIT ?3";
constexpr std::string_view manifest_parents_query =
    "SELECT s.digest FROM catalog_parent h CROSS JOIN catalog_parent s ON s.digest=h.subject AND s.repo=h.repo "
    "WHERE h.digest=?1 AND h.repo=?2 AND s.manifest_create>0 "
    "UNION ALL SELECT * FROM (SELECT h.digest FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
    "WHERE r.digest=?1 AND r.repo=?2 AND (r.kind=2 OR (r.kind<2 AND h.is_index=1)) AND h.manifest_create>0 "
    "ORDER BY r.parent DESC LIMIT ?3)";
constexpr std::string_view has_visible_tag_query =
    "SELECT 1 FROM catalog_parent h CROSS JOIN catalog_tag t ON t.digest=h.digest AND t.repo=h.repo "
    "AND t.mod>=h.manifest_create WHERE h.digest=?1 AND h.repo=?2 AND h.manifest_create>0 LIMIT 1";

}  // namespace

// Collects the sizes of everything that some manifests reach. It works on the view's ids, which is much faster than
// reading the records.
class Reachability::SizeWalk {
 public:
  using Id = Snapshot::Id;

  SizeWalk(Snapshot& view, const oci::RepositoryName& name, Id repo, const Push* push)
      : view_(view), name_(name), repo_(repo), push_(push) {}

  Result<std::uint64_t> run(const TagFilter& counts) {
    HANSA_RETURN_IF_ERROR(reach_tags(counts));
    Id pushed = 0;
    if (push_ != nullptr) {
      HANSA_TRY(pushed, id_of(push_->digest));
      if (std::ranges::any_of(push_->tags, [&](const oci::Tag& tag) { return counts(tag.text()); })) reach(pushed);
    }
    return sum_reached(pushed);
  }

  Result<std::uint64_t> run_over_push() {
    HANSA_TRY(const Id pushed, id_of(push_->digest));
    reach(pushed);
    return sum_reached(pushed);
  }

  Result<std::uint64_t> run_over_all() {
    HANSA_TRY(const Id pushed, push_ != nullptr ? id_of(push_->digest) : Result<Id>(Id{0}));
    if (pushed != 0) reach(pushed);
    HANSA_TRY(auto list, view_.read_->connection().prepare("SELECT digest FROM catalog_parent "
                                                           "WHERE repo=?1 AND manifest_create>0"));
    list.bind(1, repo_);
    while (true) {
      HANSA_TRY(const bool row, list.step());
      if (!row) return sum_reached(pushed);
      reach(list.column_int(0));
    }
  }

  Result<std::uint64_t> run_with_optional_parts() {
    HANSA_TRY(auto list,
              view_.read_->connection().prepare(
                  "SELECT digest, size FROM catalog_link l WHERE repo=?1 AND gone=0 AND mirrored=0 AND "
                  "EXISTS(SELECT 1 FROM catalog_ref r WHERE r.digest=l.digest AND r.repo=?1 AND r.kind>=2)"));
    list.bind(1, repo_);
    while (true) {
      HANSA_TRY(const bool row, list.step());
      if (!row) return run_over_all();
      add_size(list.column_int(0), unsigned_of(list.column_int(1)));
    }
  }

 private:
  Result<std::uint64_t> sum_reached(Id pushed) {
    while (!pending_.empty()) {
      const Id manifest = pending_.back();
      pending_.pop_back();
      HANSA_RETURN_IF_ERROR(manifest == pushed ? visit_pushed(manifest) : visit_stored(manifest));
    }
    // An imported manifest can declare any size.
    std::uint64_t total = 0;
    for (const auto& [id, size] : sizes_) total += std::min(size, std::numeric_limits<std::uint64_t>::max() - total);
    return total;
  }

  // Gives a negative id to a digest that the view does not know.
  Result<Id> id_of(const oci::Digest& digest) {
    HANSA_TRY(const Id known, view_.digest_id(digest));
    if (known != 0) return known;
    return new_ids_.try_emplace(digest, -1 - static_cast<Id>(new_ids_.size())).first->second;
  }

  void reach(Id manifest) {
    if (reached_.insert(manifest).second) pending_.push_back(manifest);
  }

  // Keeps the largest size, so that a wrong descriptor cannot hide the size that another one declares.
  void add_size(Id digest, std::uint64_t size) {
    std::uint64_t& known = sizes_[digest];
    known = std::max(known, size);
  }

  Result<void> add_reference(Id digest, ReferenceKind kind, std::uint64_t size) {
    if (kind == ReferenceKind::child) reach(digest);
    if (!is_required(kind)) {  // A client can also upload a child as a blob.
      HANSA_TRY(const Id stored,
                view_.lookup("SELECT size FROM catalog_link WHERE digest=?1 AND repo=?2 AND gone=0", digest, repo_));
      add_size(digest, unsigned_of(stored));
    } else {
      add_size(digest, size);
    }
    return {};
  }

  Result<void> reach_tags(const TagFilter& counts) {
    HANSA_TRY(auto tags, view_.read_->connection().prepare(
                             "SELECT t.name, t.digest FROM catalog_tag t CROSS JOIN catalog_parent h "
                             "ON h.digest=t.digest AND h.repo=t.repo "
                             "WHERE t.repo=?1 AND h.manifest_create>0 AND t.mod>=h.manifest_create"));
    tags.bind(1, repo_);
    while (true) {
      HANSA_TRY(const bool row, tags.step());
      if (!row) return {};
      const std::string_view tag = tags.column_text(0);
      const bool moved = push_ != nullptr &&
                         std::ranges::any_of(push_->tags, [tag](const oci::Tag& one) { return one.text() == tag; });
      if (!moved && counts(tag)) reach(tags.column_int(1));
    }
  }

  Result<void> visit_pushed(Id manifest) {
    add_size(manifest, push_->manifest.size);
    for (const ReferenceItem& item : references_of(push_->manifest)) {
      HANSA_TRY(const Id digest, id_of(item.descriptor.digest));
      HANSA_RETURN_IF_ERROR(add_reference(digest, item.kind, item.descriptor.size));
    }
    return {};
  }

  Result<void> visit_stored(Id manifest) {
    HANSA_TRY(auto parent, view_.read_->connection().prepare("SELECT id, size, loaded FROM catalog_parent "
                                                             "WHERE digest=?1 AND repo=?2 AND manifest_create>0"));
    parent.bind(1, manifest).bind(2, repo_);
    HANSA_TRY(const bool present, parent.step());
    if (!present) return {};
    if (parent.column_int(2) == 0) {
      return make_error(ErrorCode::unavailable, Subject::repository,
                        "the size of repository " + name_.text() +
                            " is unknown while the references of its manifests are loading; try again soon");
    }
    add_size(manifest, unsigned_of(parent.column_int(1)));
    HANSA_TRY(auto references,
              view_.read_->connection().prepare("SELECT digest, kind, size FROM catalog_ref WHERE parent=?1"));
    references.bind(1, parent.column_int(0));
    while (true) {
      HANSA_TRY(const bool row, references.step());
      if (!row) return {};
      HANSA_RETURN_IF_ERROR(add_reference(references.column_int(0),
                                          static_cast<ReferenceKind>(references.column_int(1)),
                                          unsigned_of(references.column_int(2))));
    }
  }

  Snapshot& view_;
  const oci::RepositoryName& name_;
  const Id repo_;
  const Push* const push_;
  std::map<oci::Digest, Id> new_ids_;
  std::unordered_set<Id> reached_;
  std::vector<Id> pending_;
  std::unordered_map<Id, std::uint64_t> sizes_;
};

Result<std::vector<Reachability::Arrival>> Reachability::referrers_of(const oci::RepositoryName& name,
                                                                      const oci::Digest& subject,
                                                                      const std::optional<Arrival>& after,
                                                                      std::size_t limit, Order order) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id digest, view_.digest_id(subject));
  std::string sql =
      "SELECT h.manifest_create, d.name FROM catalog_parent h INDEXED BY catalog_parent_subject CROSS JOIN "
      "catalog_digest d ON d.id=h.digest WHERE h.subject=?1 AND h.subject>0 AND h.repo=?2 AND h.manifest_create>=?3 "
      "AND (h.manifest_create>?3 OR d.name>?4) ORDER BY ";
  sql += order == Order::newest_first ? "1 DESC, 2 DESC LIMIT ?5" : "1, 2 LIMIT ?5";
  HANSA_TRY(auto list, view_.read_->connection().prepare(sql));
  // A single zero byte sorts before every digest.
  const std::string from = after ? digest_blob(after->digest) : std::string(1, '\0');
  list.bind(1, digest).bind(2, repo).bind(3, signed_of(after ? after->create : 1));
  list.bind(4, as_bytes(from)).bind(5, signed_of(limit));
  std::vector<Arrival> referrers;
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return referrers;
    HANSA_TRY(oci::Digest referrer, digest_from_blob(list.column_blob(1)));
    referrers.push_back({unsigned_of(list.column_int(0)), std::move(referrer)});
  }
}

Result<std::vector<oci::Digest>> Reachability::indexes_of(const oci::RepositoryName& name, const oci::Digest& child,
                                                          std::size_t limit, Order order) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id digest, view_.digest_id(child));
  std::string sql =
      "SELECT d.name FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent CROSS JOIN catalog_digest d "
      "ON d.id=h.digest WHERE r.digest=?1 AND r.repo=?2 AND r.kind=?3 AND h.manifest_create>0 ORDER BY r.parent ";
  sql += order == Order::newest_first ? "DESC LIMIT ?4" : "LIMIT ?4";
  HANSA_TRY(auto list, view_.read_->connection().prepare(sql));
  list.bind(1, digest).bind(2, repo).bind(3, static_cast<std::int64_t>(ReferenceKind::child)).bind(4, signed_of(limit));
  std::vector<oci::Digest> indexes;
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return indexes;
    HANSA_TRY(oci::Digest index, digest_from_blob(list.column_blob(0)));
    indexes.push_back(std::move(index));
  }
}

Result<bool> Reachability::share_index(const oci::RepositoryName& name, const oci::Digest& one,
                                       const oci::Digest& other) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id first, view_.digest_id(one));
  HANSA_TRY(const Snapshot::Id second, view_.digest_id(other));
  HANSA_TRY(
      auto find,
      view_.read_->connection().prepare(
          "SELECT 1 FROM catalog_ref r CROSS JOIN catalog_ref f ON f.digest=?3 AND f.repo=?2 AND f.parent=r.parent "
          "CROSS JOIN catalog_parent h ON h.id=r.parent "
          "WHERE r.digest=?1 AND r.repo=?2 AND r.kind=2 AND f.kind=2 AND h.manifest_create>0 LIMIT 1"));
  return find.bind(1, first).bind(2, repo).bind(3, second).step();
}

Result<bool> Reachability::has_tag_record(const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id id, view_.digest_id(digest));
  HANSA_TRY(
      const Snapshot::Id found,
      view_.lookup("SELECT 1 FROM catalog_tag INDEXED BY catalog_tag_digest WHERE digest=?1 AND repo=?2", id, repo));
  return found != 0;
}

Result<Revision> Reachability::last_parent_removal(const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id id, view_.digest_id(digest));
  HANSA_TRY(const Snapshot::Id removed,
            view_.lookup("SELECT max(h.tombstone_mod) FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
                         "WHERE r.digest=?1 AND r.repo=?2 AND r.kind<3",
                         id, repo));
  return unsigned_of(removed);
}

Result<Revision> Reachability::last_release(const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id id, view_.digest_id(digest));
  // RetentionLoss::own will not do, because a rebuilt view assumes that every manifest has just lost a tag.
  HANSA_TRY(const Snapshot::Id tag,
            view_.lookup("SELECT tag_lost FROM catalog_parent WHERE digest=?1 AND repo=?2", id, repo));
  HANSA_TRY(const Snapshot::RetentionLoss loss, view_.retention_loss(repo, id));
  return std::max({unsigned_of(tag), loss.parent, loss.subject});
}

Result<bool> Reachability::tag_keeps_manifest(const oci::RepositoryName& name, const oci::Digest& digest) {
  return tag_keeps(name, digest, false);
}

Result<bool> Reachability::tag_keeps_blob(const oci::RepositoryName& name, const oci::Digest& digest) {
  return tag_keeps(name, digest, true);
}

// Searches depth first, because the newest parent usually leads to a tag.
Result<bool> Reachability::tag_keeps(const oci::RepositoryName& name, const oci::Digest& digest, bool as_blob) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id first, view_.digest_id(digest));
  std::vector<Snapshot::Id> open = {first};
  for (std::size_t step = 0; step < max_tag_search_steps && !open.empty(); ++step) {
    const Snapshot::Id id = open.back();
    open.pop_back();
    const bool is_blob = as_blob && step == 0;
    if (!is_blob) {
      HANSA_TRY(const Snapshot::Id tagged, view_.lookup(has_visible_tag_query, id, repo));
      if (tagged != 0) return true;
    }
    HANSA_TRY(auto parents, view_.read_->connection().prepare(is_blob ? blob_parents_query : manifest_parents_query));
    parents.bind(1, id).bind(2, repo).bind(3, max_tag_search_fanout);
    const auto end = static_cast<std::ptrdiff_t>(open.size());
    while (true) {
      HANSA_TRY(const bool row, parents.step());
      if (!row) break;
      open.insert(open.begin() + end, parents.column_int(0));
    }
  }
  return false;
}

Result<std::uint64_t> Reachability::tagged_bytes(const oci::RepositoryName& name, const TagFilter& counts,
                                                 const Push* push) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  return SizeWalk(view_, name, repo, push).run(counts);
}

Result<std::uint64_t> Reachability::pushed_bytes(const oci::RepositoryName& name, const Push* push) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  return SizeWalk(view_, name, repo, push).run_over_all();
}

Result<std::uint64_t> Reachability::image_bytes(const oci::RepositoryName& name, const Push& push) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  return SizeWalk(view_, name, repo, &push).run_over_push();
}

Result<bool> Reachability::is_optional_part(const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id id, view_.digest_id(digest));
  if (repo == 0 || id == 0) return false;
  HANSA_TRY(const Snapshot::Id found,
            view_.lookup("SELECT 1 FROM catalog_ref WHERE digest=?1 AND repo=?2 AND kind>=2 LIMIT 1", id, repo));
  return found != 0;
}

Result<std::uint64_t> Reachability::bytes_with_optional_parts(const oci::RepositoryName& name) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  return SizeWalk(view_, name, repo, nullptr).run_with_optional_parts();
}

Result<std::uint64_t> Reachability::repositories_with_manifests() {
  HANSA_TRY(auto count, view_.read_->connection().prepare(
                            "SELECT count(*) FROM catalog_repo r WHERE manifests>0 AND name<>?1 "
                            "AND NOT EXISTS(SELECT 1 FROM catalog_kind k WHERE k.name=r.name AND k.is_cache=1)"));
  count.bind(1, internal_repository_name);
  HANSA_RETURN_IF_ERROR(count.step());
  return unsigned_of(count.column_int(0));
}

}  // namespace hansa::catalog
