#include "registry/list_service.h"

#include <algorithm>

#include "base/mutant.h"
#include "registry/permissions.h"

namespace hansa::registry {
namespace {

// Returns the maximum number of names in the response. There is a limit even if the client requests no pagination.
std::size_t name_limit(const Page& page) {
  constexpr std::size_t max_names = 100'000;
  return std::min(page.limit.value_or(max_names), max_names);
}

}  // namespace

io::Task<Result<NameList>> ListService::tags(auth::Access who, oci::RepositoryName repository, Page page) {
  HANSA_CO_RETURN_IF_ERROR(require(who, auth::Action::read, repository));
  const PageKey key{.after = page.after, .limit = name_limit(page)};
  const bool cacheable = cache_tag_pages_ && key.limit <= max_page;
  if (cacheable) {
    HANSA_CO_TRY(const auto barrier, co_await catalog_.barrier());
    if (const auto cached = tag_pages_.find(barrier, repository, key)) co_return *cached;
  }
  HANSA_CO_TRY(auto read, co_await read_tags(repository, std::move(page)));
  if (cacheable) tag_pages_.put({}, read.revision, repository, key, std::make_shared<const NameList>(read.list));
  co_return std::move(read.list);
}

io::Task<Result<ListService::TagList>> ListService::read_tags(oci::RepositoryName repository, Page page) {
  const std::size_t limit = name_limit(page);
  TagList out;
  NameList& list = out.list;
  std::string after = page.after;
  auto read_batch = [&](ReadView& view) -> Result<catalog::NamePage> {
    list.stale = list.stale || view.outage;
    if (list.names.empty()) {
      out.revision = view.snapshot.revision();
      HANSA_TRY(const auto state, view.snapshot.repository_state(repository));
      if (!state || !state->populated()) return not_found_error(view, repository, no_repository(repository));
    }
    if (limit == 0) return catalog::NamePage();
    return view.snapshot.list_tags(repository, after, std::min(max_page, limit - list.names.size()));
  };
  while (true) {
    // On a single node nothing else in this loop suspends, so other requests would have to wait.
    if (!list.names.empty()) co_await io::yield();
    HANSA_CO_TRY(auto found, co_await reader_.read(repository.text(), ReadMode::lease, read_batch));
    std::ranges::move(found.names, std::back_inserter(list.names));
    list.more = found.more;
    if (!found.more || list.names.size() >= limit) co_return out;
    after = list.names.back();
  }
}

io::Task<Result<NameList>> ListService::repositories(auth::Access who, Page page) {
  if (!who.may_list_catalog()) {
    co_return make_error(ErrorCode::denied, Subject::request, "anonymous clients may not list the repositories");
  }
  const std::size_t limit = name_limit(page);
  NameList list;
  std::string after = page.after;
  // An admin sees all names, even without the permission to read the repositories.
  const auto readable = [&who](const oci::RepositoryName& name) {
    return who.is_admin() || who.may(auth::Action::read, name);
  };
  auto read_batch = [&](ReadView& view) {
    list.stale = list.stale || view.outage;
    // The size is 0 if the page is full and the scan continues only to find out whether more names follow.
    return view.snapshot.list_repositories(after, std::min(max_page, limit - list.names.size()), readable);
  };
  while (limit > 0) {
    HANSA_CO_TRY(auto found, co_await reader_.read(catalog::all_records, ReadMode::barrier_or_stale, read_batch));
    std::ranges::move(found.names, std::back_inserter(list.names));
    list.more = found.more;
    const bool done = !found.more || list.names.size() >= limit;
    if (done && found.resume_after.empty()) break;
    after = found.resume_after.empty() ? list.names.back() : std::move(found.resume_after);
    // The scan is long if the client may read only a few of many repositories. It must not delay other requests.
    co_await io::yield();
  }
  co_return list;
}

io::Task<Result<ReferrerList>> ListService::referrers(auth::Access who, oci::RepositoryName repository,
                                                      oci::Digest subject, std::vector<std::string> types, Page page) {
  HANSA_CO_RETURN_IF_ERROR(require(who, auth::Action::read, repository));
  std::optional<oci::Digest> after;
  if (!page.after.empty()) {
    HANSA_CO_TRY(after, oci::Digest::parse(page.after));
  }
  const std::size_t limit = std::min(page.limit.value_or(max_page), max_page);
  ReferrerList list;
  catalog::ReferrerPage found;
  if (mutant(Mutant::referrers_without_barrier)) {
    HANSA_CO_TRY(found, catalog_.read(&catalog::Snapshot::list_referrers, repository, subject, types, after, limit,
                                      max_annotation_bytes));
  } else {
    auto query = [&](ReadView& view) {
      list.stale = view.outage.has_value();
      return view.snapshot.list_referrers(repository, subject, types, after, limit, max_annotation_bytes);
    };
    HANSA_CO_TRY(found, co_await reader_.read(repository.text(), ReadMode::lease, query, who.options.barrier));
  }
  list.more = found.more;
  std::size_t bytes = 0;
  for (auto& entry : found.referrers) {
    if (bytes >= max_annotation_bytes) {
      list.more = true;
      break;
    }
    const auto& state = entry.manifest;
    Referrer referrer{.descriptor = {.media_type = state.media_type, .digest = state.digest, .size = state.size},
                      .artifact_type = std::move(entry.artifact_type),
                      .annotations = std::move(entry.annotations)};
    if (entry.annotations_in_body) {
      HANSA_CO_TRY(const auto body, co_await loader_.load(repository, state.digest, state.size));
      HANSA_CO_TRY(auto parsed, co_await parse_manifest_body(state.media_type, body));
      referrer.annotations = std::move(parsed.annotations);
      // The whole body counts, even without annotations, because it had to be read and parsed.
      bytes += body->size();
    } else {
      bytes += oci::size_of(referrer.annotations);
    }
    list.referrers.push_back(std::move(referrer));
  }
  co_return list;
}

}  // namespace hansa::registry
