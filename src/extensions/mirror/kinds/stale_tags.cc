#include "extensions/mirror/kinds/stale_tags.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/io/wait.h"
#include "base/oci/attachment.h"
#include "catalog/internal_repository.h"
#include "catalog/records/key_names.h"
#include "extensions/mirror/kinds/explain.h"

namespace hansa::mirror::kinds {
namespace {

// The result of a scan that takes at least min_slow_scan is reused for this multiple of the scan's duration.
constexpr int scan_reuse_factor = 20;
constexpr io::Duration min_slow_scan = std::chrono::milliseconds(250);

const RuleMatch* rule_for(const Resolution& resolution, const std::string& upstream, bool must_reach) {
  const auto found = std::ranges::find_if(resolution.rules, [&](const RuleMatch& match) {
    return (match.skip == Skip::none || !must_reach) && match.upstream->has_address(upstream);
  });
  return found != resolution.rules.end() ? &*found : nullptr;
}

// Adds the tags of a page's repository. `rows` are their records.
Result<void> add_stale_tags(catalog::Snapshot& view, const Upstreams& upstreams, std::span<const meta::KeyValue> rows,
                            std::vector<StaleTags>& page) {
  HANSA_TRY(auto name, oci::RepositoryName::parse(catalog::split_key(rows.front().key).repository));
  HANSA_TRY(const catalog::NameState state, catalog::name_state(view, name));
  if (state.is_dropped || catalog::is_internal(name)) return {};
  StaleTags stale{.repository = name, .resolution = resolve_name(upstreams, name, state)};
  for (const meta::KeyValue& row : rows) {
    // Most tags of most registries were pushed, and are ruled out without being parsed.
    const bool has_origin = row.value.contains(R"("from")") || row.value.contains(R"("conflict")");
    if (!has_origin && state.kind != RepositoryKind::cache) continue;
    HANSA_TRY(auto tag, oci::Tag::parse(catalog::split_key(row.key).rest));
    HANSA_TRY(auto record, catalog::decode<catalog::TagRecord>(row.value));
    const Staleness staleness = staleness_of(stale.resolution, tag, record);
    if (staleness == Staleness::none) continue;
    HANSA_TRY(const auto visible, view.tag(name, tag));
    if (visible) stale.tags.push_back({std::move(tag), {std::move(record), row.create, row.mod}, staleness});
  }
  if (!stale.tags.empty()) page.push_back(std::move(stale));
  return {};
}

std::string remedy_for_staleness(const StaleTags& stale, const StaleTag& tag) {
  const std::string& name = stale.repository.text();
  std::string remedy;
  if (tag.staleness != Staleness::unselected && !stale.resolution.reaching().empty()) {
    remedy = fmt::format("to let the current rule replace them, run `hansa sync resolve {} upstream`; ", name);
  }
  if (stale.resolution.kind == RepositoryKind::cache) {
    remedy += fmt::format("to delete the cache, run `hansa sync set-kind {} free --drop`; ", name);
  }
  return remedy + fmt::format("to keep them as they are, run `hansa sync resolve {} keep`", name);
}

// Collects the pages of a scan into one line for each repository. The first stale tag supplies the reason.
class StaleTagLines {
 public:
  void add(const StaleTags& stale) {
    for (const StaleTag& tag : stale.tags) {
      if (tag.stored.record.kept) continue;
      if (stale.repository.text() != name_) begin(stale, tag);
      if (++count_ <= max_listed_names) tags_.push_back(tag.tag.text());
    }
  }

  StaleTagReport::Text finish() && {
    end_line();
    return std::move(text_);
  }

 private:
  void begin(const StaleTags& stale, const StaleTag& first) {
    end_line();
    name_ = stale.repository.text();
    if (++text_.repositories > max_listed_names) return;
    explanation_ = reason_for_staleness(stale, first) + "; " + remedy_for_staleness(stale, first);
  }

  void end_line() {
    if (count_ > 0 && text_.repositories <= max_listed_names) {
      const std::string more = count_ > tags_.size() ? fmt::format(" and {} more", count_ - tags_.size()) : "";
      text_.lines.push_back(
          fmt::format("{} has tags that are not updated ({}{}): {}", name_, list_names(tags_), more, explanation_));
    }
    tags_.clear();
    count_ = 0;
  }

  StaleTagReport::Text text_;
  std::string name_;
  std::string explanation_;
  std::vector<std::string> tags_;
  std::size_t count_ = 0;
};

}  // namespace

Staleness staleness_of(const Resolution& resolution, const oci::Tag& tag, const catalog::TagRecord& record) {
  if (record.upstream.empty() && resolution.kind == RepositoryKind::cache) {
    return resolution.reaching().empty() ? Staleness::unreached : Staleness::none;
  }
  if (record.upstream.empty()) {
    return rule_for(resolution, record.conflict, true) != nullptr ? Staleness::conflict : Staleness::none;
  }
  if (rule_for(resolution, record.upstream, true) == nullptr) return Staleness::unreached;
  const auto updates_it = [&](const RuleMatch& match) {
    const Upstream& rule = *match.upstream;
    return match.skip == Skip::none && rule.has_address(record.upstream) &&
           (rule.settings.on_demand || oci::has_digest_form(tag) || rule.rules.selects_tag(match.remote, tag));
  };
  return std::ranges::any_of(resolution.rules, updates_it) ? Staleness::none : Staleness::unselected;
}

std::string reason_for_staleness(const StaleTags& stale, const StaleTag& tag) {
  const catalog::TagRecord& record = tag.stored.record;
  if (tag.staleness == Staleness::conflict) {
    return "they were imported, and " + record.conflict + " has other images under these tags";
  }
  if (record.upstream.empty()) return "no rule fills the cache";
  const std::string origin = "they came from " + record.upstream;
  if (tag.staleness == Staleness::unselected) return origin + ", whose rule does not select them";
  const RuleMatch* const skipped = rule_for(stale.resolution, record.upstream, false);
  if (skipped == nullptr) return origin + ", and no rule for that upstream matches the repository";
  return origin + ", which is no longer asked, because " + describe_skip(skipped->skip, stale.repository);
}

StaleTagScan::StaleTagScan(const Upstreams& upstreams, const std::optional<oci::RepositoryName>& only)
    : upstreams_(upstreams),
      rows_(only ? catalog::keys::tag(*only, {}) : std::string(catalog::key_name::tag), tags_per_stale_scan) {}

Result<std::vector<StaleTags>> StaleTagScan::next(catalog::Snapshot& view) {
  HANSA_TRY(const auto rows, rows_.next(view));
  std::vector<StaleTags> page;
  for (std::span<const meta::KeyValue> rest = rows; !rest.empty();) {
    const std::string_view name = catalog::split_key(rest.front().key).repository;
    const auto end = std::ranges::find_if(
        rest, [name](const meta::KeyValue& row) { return catalog::split_key(row.key).repository != name; });
    HANSA_RETURN_IF_ERROR(add_stale_tags(view, upstreams_, {rest.begin(), end}, page));
    rest = {end, rest.end()};
  }
  return page;
}

io::Task<Result<StaleTagReport::Text>> StaleTagReport::read(catalog::Catalog& catalog,
                                                            std::shared_ptr<const Upstreams> upstreams) {
  const io::Duration began = catalog.boot_time().since_boot;
  {
    const MutexLock guard(mutex_);
    if (upstreams == upstreams_ && began < valid_until_) co_return text_;
  }
  HANSA_CO_TRY(const catalog::Mode mode, catalog.mode().current());
  const bool is_primary = catalog::modes::primary.contains(mode);
  StaleTagScan scan(*upstreams, std::nullopt);
  StaleTagLines lines;
  std::size_t pages = 0;
  auto step = [&]() -> Result<bool> {
    HANSA_TRY(const auto page, catalog.read([&scan](catalog::Snapshot& view) { return scan.next(view); }));
    for (const StaleTags& stale : page) {
      if (is_primary || stale.resolution.kind == RepositoryKind::cache) lines.add(stale);
    }
    ++pages;
    return scan.done();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::query, std::move(step)));
  const io::Duration took = catalog.boot_time().since_boot - began;
  const MutexLock guard(mutex_);
  upstreams_ = std::move(upstreams);
  valid_until_ = pages > 1 && took >= min_slow_scan ? began + scan_reuse_factor * took : began;
  text_ = std::move(lines).finish();
  co_return text_;
}

}  // namespace hansa::mirror::kinds
