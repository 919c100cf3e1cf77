#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/oci/attachment.h"
#include "base/oci/image_walk.h"
#include "base/request.h"
#include "base/strings.h"
#include "catalog/drop_cache.h"
#include "catalog/plan/plan_namespace.h"
#include "catalog/query/covered_links.h"
#include "catalog/query/history.h"
#include "catalog/query/image_parts.h"
#include "catalog/query/repository_kind.h"
#include "catalog/query/usage.h"
#include "catalog/records/key_names.h"
#include "extensions/images/deletion.h"
#include "extensions/images/deletion_parts.h"
#include "extensions/namespaces/repositories.h"
#include "registry/permissions.h"

namespace hansa::images {
namespace {

// The check covers all repositories first. Then each repository gets passes over its manifests until it has none, each
// of which deletes at least one level of its images. One pass over its links deletes their blobs. The last pass visits
// its tombstones, because the layers of old images have no links (ADR 86).
constexpr unsigned check_pass = 0;
constexpr unsigned first_pass = 1;
// Later passes do not wait for subjects, because an attachment may be an index that lists its own subject.
constexpr unsigned last_pass_by_subjects = 8;
constexpr unsigned blob_pass = last_pass_by_subjects + oci::max_image_depth + 2;
constexpr unsigned tombstone_pass = blob_pass + 1;

// The caller may forge it, which gains nothing, because each delete checks the rights and rules itself.
struct DeletionCursor {
  catalog::Revision began = 0;
  unsigned pass = check_pass;
  oci::RepositoryName repository = {};  // Empty at the end.
  std::string after = {};               // The last digest that this pass has handled.
  std::string layer = {};               // "TOMBSTONE/LAYER" of the last layer that the last pass has handled.

  std::string text() const { return fmt::format("{},{},{},{},{}", began, pass, repository.text(), after, layer); }
};

Result<DeletionCursor> parse_deletion_cursor(const RepositoryDeletion& request) {
  auto parts = strings::split(request.last, ',');
  parts.resize(5);
  const auto began = strings::parse_number<catalog::Revision>(parts[0]);
  const auto pass = strings::parse_number<unsigned>(parts[1]);
  const auto name = oci::RepositoryName::parse(parts[2]);
  if (began && pass && name && *pass <= (request.dry_run ? check_pass : tombstone_pass) &&
      (request.is_namespace ? auth::namespace_of(*name) : parts[2]) == request.name.text()) {
    return DeletionCursor{*began, *pass, *name, std::string(parts[3]), std::string(parts[4])};
  }
  return field_error(ErrorCode::invalid, "last", "must be the `next` of an answer to the same request");
}

// The next manifest or blob of a pass.
struct NextRecord {
  oci::Digest digest;
  catalog::Revision seen = 0;
  std::vector<oci::Tag> tags = {};
  bool is_skipped = false;
  std::optional<oci::Digest> layer = {};  // Of a tombstone, the next one to delete.
};

// Returns the first blob of the tombstone after `after` that has no link, and that a client can still pull or use.
Result<std::optional<oci::Digest>> next_unlinked_layer(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                       const oci::Digest& tombstone, const std::string& after) {
  HANSA_TRY(const auto references, view.references(name, tombstone));
  std::map<std::string, oci::Digest> blobs;
  if (references) {
    for (const oci::Digest& blob : references->blobs) blobs.emplace(tombstone.text() + "/" + blob.text(), blob);
  }
  for (auto blob = blobs.upper_bound(after); blob != blobs.end(); ++blob) {
    HANSA_TRY(const catalog::Revision link, view.mod_of(catalog::keys::link(name, blob->second)));
    if (link != 0) continue;
    HANSA_TRY(const bool usable, view.satisfies_push(name, blob->second));
    if (usable) return std::optional(blob->second);
  }
  return std::nullopt;
}

// Returns the namespace's next repository that has a manifest or a blob, or an empty name.
Result<oci::RepositoryName> next_with_content(catalog::Snapshot& view, const std::string& name_space,
                                              std::string after) {
  HANSA_TRY(const auto listed, namespaces::repositories_in(view, name_space, after, 1));
  while (true) {
    HANSA_TRY(after, catalog::History(view).unpurged_repository(name_space, after));
    if (after.empty() || (!listed.empty() && after >= listed.front().text())) break;
    HANSA_TRY(auto name, oci::RepositoryName::parse(after));
    HANSA_TRY(const bool has_layers, catalog::CoveredLinks(view).has_deleted_cover(name));
    if (has_layers) return name;
  }
  return listed.empty() ? oci::RepositoryName() : listed.front();
}

class DeletionStep {
 public:
  DeletionStep(const Agent& agent, const RepositoryDeletion& request) : agent_(agent), request_(request) {}

  io::Task<Result<Deleted>> run() {
    HANSA_CO_RETURN_IF_ERROR(co_await authorize());
    auto begin = std::bind_front(&DeletionStep::begin, this);
    HANSA_CO_RETURN_IF_ERROR(
        co_await agent_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(begin)));
    const io::BootTime began = agent_.catalog.boot_time();
    for (std::size_t records = 0; !at_.repository.text().empty(); ++records) {
      if (records == max_records_per_step || (records > 0 && agent_.catalog.boot_time() - began > max_step_time)) {
        result_.next = at_.text();
        break;
      }
      auto read = std::bind_front(&DeletionStep::next_record, this);
      HANSA_CO_TRY(const auto record,
                   co_await agent_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(read)));
      auto work = record ? handle(*record) : end_pass();
      HANSA_CO_RETURN_IF_ERROR(co_await std::move(work));
    }
    co_return std::move(result_);
  }

 private:
  io::Task<Result<void>> authorize() {
    HANSA_CO_TRY(who_, co_await agent_.access_for("DELETE", ""));
    HANSA_CO_RETURN_IF_ERROR(registry::require(*who_, auth::Action::remove, request_.name));
    HANSA_CO_RETURN_IF_ERROR(co_await reader_of(agent_, request_.name, ""));
    co_return {};
  }

  Result<void> begin(catalog::Snapshot& view) {
    if (!request_.last.empty()) {
      HANSA_TRY(at_, parse_deletion_cursor(request_));
      return {};
    }
    at_.began = view.revision();
    HANSA_RETURN_IF_ERROR(go_to_next_repository(view));
    if (request_.is_namespace) return {};
    HANSA_TRY(const auto state, view.repository_state(request_.name));
    HANSA_TRY(const auto description, namespaces::description_of(view, request_.name));
    HANSA_TRY(const bool is_cache, catalog::is_cache(view, request_.name));
    if (is_cache || (state && state->populated()) || !description.text.empty()) return {};
    HANSA_TRY(const bool has_layers, catalog::CoveredLinks(view).has_deleted_cover(request_.name));
    if (has_layers) return {};
    return make_error(ErrorCode::not_found, Subject::repository, "there is no repository " + request_.name.text());
  }

  Result<void> go_to_next_repository(catalog::Snapshot& view) {
    const oci::RepositoryName last = std::exchange(at_.repository, {});
    if (request_.is_namespace) {
      HANSA_TRY(at_.repository, next_with_content(view, request_.name.text(), last.text()));
    } else if (last.text().empty()) {
      at_.repository = request_.name;
    }
    return {};
  }

  Error pushed_meanwhile() const {
    return make_error(ErrorCode::wrong_state, Subject::repository,
                      "a client has pushed to " + at_.repository.text() +
                          " since the deletion began; stop its pushes, and delete again to remove the rest");
  }

  // A manifest loses its tags one by one if it has more than one delete may remove or the history can record.
  bool has_many_tags(const NextRecord& record) const {
    return record.tags.size() > (who_->detects_collisions(at_.repository) ? 1 : registry::max_tags_per_push);
  }

  Result<std::optional<NextRecord>> next_record(catalog::Snapshot& view) const {
    const oci::RepositoryName& name = at_.repository;
    const char* const kind = at_.pass < blob_pass    ? catalog::key_name::manifest
                             : at_.pass == blob_pass ? catalog::key_name::link
                                                     : catalog::key_name::tombstone;
    const std::string prefix = kind + name.text() + "@";
    HANSA_TRY(const auto found, view.range(prefix, prefix + at_.after, 1));
    if (found.empty()) return std::nullopt;
    const meta::KeyValue& stored = found.front();
    HANSA_TRY(const auto digest, oci::Digest::parse(std::string_view(stored.key).substr(prefix.size())));
    NextRecord record{.digest = digest, .seen = view.revision()};
    if (at_.pass == tombstone_pass) {
      HANSA_TRY(record.layer, next_unlinked_layer(view, name, digest, at_.layer));
      record.is_skipped = true;
      return record;
    }
    const bool is_newer = !request_.dry_run && stored.mod > at_.began;
    if (at_.pass == blob_pass) {
      HANSA_TRY(const auto link, catalog::decode<catalog::LinkRecord>(stored.value));
      if (!link.gone && stored.create > at_.began) return pushed_meanwhile();
      record.is_skipped = link.gone;
      return record;
    }
    if (is_newer) {  // A pull by digest rewrites the record too.
      HANSA_TRY(const auto manifest, catalog::decode<catalog::ManifestRecord>(stored.value));
      if (stored.create > at_.began || manifest.pushed_at(stored.mod) > at_.began) return pushed_meanwhile();
    }
    const std::size_t most_tags = request_.dry_run ? catalog::max_examined_tags : registry::max_tags_per_push + 1;
    HANSA_TRY(record.tags, view.tags_of(name, digest, most_tags));
    if (at_.pass == check_pass || has_many_tags(record)) return record;
    HANSA_TRY(record.is_skipped, is_needed(view, name, digest, at_.pass <= last_pass_by_subjects));
    return record;
  }

  void count_tag(const oci::Tag& tag, const oci::Digest& target) {
    if (oci::subject_of(tag.text(), target)) return;
    ++result_.tags;
    if (!request_.is_namespace) add_name(tag.text());
  }
  void add_name(const std::string& name) {
    if (request_.dry_run && result_.names.size() < max_previewed_names) result_.names.push_back(name);
  }

  io::Task<Result<void>> handle(const NextRecord& record) {
    const oci::RepositoryName& name = at_.repository;
    at_.layer = record.layer ? record.digest.text() + "/" + record.layer->text() : "";
    if (record.layer) co_return co_await delete_blob(*record.layer);
    bool counts = request_.dry_run;
    if (at_.pass == check_pass) {
      HANSA_CO_RETURN_IF_ERROR(co_await check_deletion(agent_, name, record.digest));
    } else if (has_many_tags(record)) {
      HANSA_CO_TRY(counts, co_await delete_seen(agent_, name, record.tags.front(), record.seen));
      if (counts) count_tag(record.tags.front(), record.digest);
      co_return {};
    } else if (!record.is_skipped && at_.pass == blob_pass) {
      HANSA_CO_RETURN_IF_ERROR(co_await delete_blob(record.digest));
    } else if (!record.is_skipped) {
      HANSA_CO_TRY(counts, co_await delete_seen(agent_, name, record.digest, record.seen));
    }
    at_.after = record.digest.text();
    if (!counts) co_return {};
    ++result_.manifests;
    for (const oci::Tag& tag : record.tags) count_tag(tag, record.digest);
    co_return {};
  }

  // A non-distributable layer stays while the history needs it.
  io::Task<Result<void>> delete_blob(const oci::Digest& digest) {
    const Result<void> deleted = co_await agent_.registry.delete_blob(*who_, at_.repository, digest);
    if (deleted || deleted.error().code == ErrorCode::not_found) co_return {};
    co_return deleted.error().code == ErrorCode::referenced ? Result<void>() : deleted;
  }

  io::Task<Result<void>> end_pass() {
    const bool is_last = at_.pass == tombstone_pass;
    const oci::RepositoryName name = at_.repository;
    auto advance = std::bind_front(&DeletionStep::go_to_next_pass, this);
    HANSA_CO_RETURN_IF_ERROR(
        co_await agent_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(advance)));
    if (!is_last) co_return {};
    // The name of a cache becomes free. A hosted name stays hosted, so that no upstream can take it over.
    HANSA_CO_RETURN_IF_ERROR(co_await catalog::drop_cache(agent_.catalog, name, catalog::AfterDrop::free));
    if (request_.is_namespace) co_return {};
    catalog::Planner forget = [this](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_TRY(const auto open, planning.view.mod_of(catalog::open_marker_key(auth::namespace_of(request_.name))));
      if (open == 0) return catalog::Plan{};  // The descriptions of a deleted namespace go with it.
      namespaces::Description none;
      return namespaces::plan_describe(planning, {request_.name, "", ""}, registry::author_of_write(*who_), none);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await agent_.catalog.submit(std::move(forget)));
    co_return {};
  }

  Result<void> go_to_next_pass(catalog::Snapshot& view) {
    at_.after.clear();
    at_.layer.clear();
    if (at_.pass == check_pass) return end_check(view);
    HANSA_TRY(const auto state, view.repository_state(at_.repository));
    if (state && state->manifests > 0) {
      if (at_.pass >= blob_pass) return pushed_meanwhile();
      if (++at_.pass < blob_pass) return {};
      return make_error(ErrorCode::wrong_state, Subject::repository,
                        at_.repository.text() + " has deeply nested indexes; delete again to remove the rest");
    }
    at_.pass = std::max(at_.pass + 1, blob_pass);
    if (at_.pass <= tombstone_pass) return {};
    ++result_.repositories;
    at_.pass = first_pass;
    return go_to_next_repository(view);
  }

  Result<void> end_check(catalog::Snapshot& view) {
    if (request_.dry_run) {
      HANSA_TRY(const catalog::Space space, catalog::Usage(view).space_in(at_.repository));
      result_.bytes += space.images() + space.mirrored + space.unattached;
      ++result_.repositories;
      if (request_.is_namespace) add_name(at_.repository.text());
    }
    HANSA_RETURN_IF_ERROR(go_to_next_repository(view));
    if (request_.dry_run || !at_.repository.text().empty()) return {};
    at_.pass = first_pass;
    return go_to_next_repository(view);
  }

  const Agent& agent_;
  const RepositoryDeletion& request_;
  std::optional<auth::Access> who_;  // The rights in a DELETE that names no manifest.
  DeletionCursor at_;
  Deleted result_;
};

}  // namespace

io::Task<Result<Deleted>> delete_repositories(const Agent& agent, const RepositoryDeletion& request) {
  DeletionStep step(agent, request);
  co_return co_await agent.catalog.read(catalog::Freshness::monotonic, step.run());
}

}  // namespace hansa::images
