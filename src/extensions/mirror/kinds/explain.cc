#include "extensions/mirror/kinds/explain.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "base/strings.h"
#include "catalog/query/usage.h"
#include "extensions/mirror/kinds/stale_tags.h"

namespace hansa::mirror::kinds {
namespace {

std::string reason_for_kind(const Resolution& resolution, const catalog::NameState& state) {
  if (state.is_dropped) return "it is being removed, and is no longer served";
  if (resolution.kind == RepositoryKind::cache) {
    return state.kind ? "that kind is stored; it takes no pushes"
                      : "it lies below the destination of an on-demand rule; it takes no pushes";
  }
  if (resolution.kind) {
    return state.kind ? "that kind is stored; it takes pushes, and nothing in it is evicted"
                      : "a polling rule names it; it takes pushes, and nothing in it is evicted";
  }
  const auto fills_caches = [](const RuleMatch& match) { return !is_periodic(*match.upstream); };
  if (std::ranges::none_of(resolution.reaching(), fills_caches)) return "its first image makes it hosted";
  return "a first push makes it hosted, but a first pull can make it a cache; a namespace prevents that";
}

answers::RuleVerdict judge_rule(const std::shared_ptr<const Upstream>& rule, const oci::RepositoryName& name,
                                const Resolution& resolution, const catalog::Mode& mode) {
  answers::RuleVerdict verdict;
  verdict.upstream = rule->client->name();
  const auto match = std::ranges::find(resolution.rules, rule, &RuleMatch::upstream);
  if (match == resolution.rules.end()) {
    verdict.reason = rule->rules.upstream_name(name) ? "the rule has neither onDemand nor pollInterval with content"
                                                     : "no entry of its content produces this name";
    return verdict;
  }
  verdict.remote = match->remote.text();
  if (match->skip != Skip::none) {
    verdict.reason = describe_skip(match->skip, name);
  } else if (is_periodic(*rule) && !catalog::modes::writable.contains(mode)) {
    verdict.reason = fmt::format("a polling rule runs only at a writable primary, and the mode of this site is {}",
                                 mode.read_only ? "read-only" : to_string(mode.role));
    const bool is_primary = catalog::modes::primary.contains(mode);
    verdict.on_pull = rule->settings.on_demand && (is_primary || !resolution.kind);
    if (verdict.on_pull) {
      verdict.reason += is_primary ? "; a pull still gets a missing image from it, which is not stored"
                                   : "; a pull still asks it, so that no later rule supplies a name that it has";
    }
  } else {
    verdict.on_pull = rule->settings.on_demand;
    verdict.polled = is_periodic(*rule);
    verdict.reason = rule->rules.names(name) ? "the rule names the repository"
                                             : "a wildcard of the rule matches, and the name is in no namespace";
  }
  return verdict;
}

Result<std::string> problem_of_cache(catalog::Snapshot& view, const Upstreams& upstreams,
                                     const oci::RepositoryName& name, const catalog::NameState& state) {
  if (state.is_dropped) return std::string("it is being removed");
  if (resolve_name(upstreams, name, state).reaching().empty()) return std::string("no rule fills it");
  HANSA_TRY(const auto page, StaleTagScan(upstreams, name).next(view));
  if (page.empty()) return std::string();
  return "it has tags from " + page.front().tags.front().stored.record.upstream + ", which is no longer asked";
}

Result<answers::CacheSummary> summarize_cache(catalog::Snapshot& view, const Upstreams& upstreams,
                                              const oci::RepositoryName& name) {
  HANSA_TRY(const catalog::NameState state, catalog::name_state(view, name));
  HANSA_TRY(const auto content, view.repository_state(name));
  HANSA_TRY(const catalog::Space space, catalog::Usage(view).space_in(name));
  HANSA_TRY(std::string problem, problem_of_cache(view, upstreams, name, state));
  return answers::CacheSummary{.name = name.text(),
                               .cache_of = state.upstream,
                               .tags = content ? content->tags : 0,
                               .bytes = space.mirrored,
                               .problem = std::move(problem)};
}

Result<std::vector<std::string>> namespace_names(catalog::Snapshot& view) {
  const std::string_view prefix = catalog::key_name::name_space;
  std::vector<std::string> names;
  const auto add = [&](const meta::KeyValue& row) -> Result<void> {
    names.push_back(row.key.substr(prefix.size()));
    return {};
  };
  HANSA_RETURN_IF_ERROR(catalog::for_each_value(view, prefix, add));
  return names;
}

std::vector<std::string> skips_of_rules(const Upstreams& upstreams, const std::vector<std::string>& namespaces) {
  std::vector<std::string> skips;
  std::map<std::string, bool> named_earlier;  // The value is true if the first rule that names the path polls.
  for (const auto& rule : upstreams) {
    const std::vector<std::string> own = rule->rules.named_paths();
    const auto report = [&](std::vector<std::string> names, std::string_view what, std::string_view remedy) {
      if (names.empty() || !rule->settings.on_demand) return;
      skips.push_back(fmt::format("{} is not asked for {}: {}; {}", rule->client->name(), what,
                                  list_names(std::move(names)), remedy));
    };
    if (rule->rules.has_unnamed_content()) {
      std::vector<std::string> closed = namespaces;
      std::erase_if(closed, [&own](const std::string& name) { return std::ranges::count(own, name) != 0; });
      report(
          std::move(closed), "the namespaces that its rule does not name",
          "to let it into one, add the prefix NAMESPACE/** to its content, beside ** if the rule has no content yet");
    }
    std::vector<std::string> taken;
    std::vector<std::string> polled;
    for (const auto& [path, is_polled] : named_earlier) {
      if (rule->rules.overlaps(path)) (is_polled && !is_periodic(*rule) ? polled : taken).push_back(path);
    }
    report(std::move(polled), "what earlier rules poll",
           "to let pulls fetch other tags there, those rules need onDemand");
    report(std::move(taken), "what earlier rules name",
           "to change that, list its rule first or give it another destination");
    if (!rule->settings.on_demand && !is_periodic(*rule)) continue;
    for (const std::string& path : own) named_earlier.emplace(path, is_periodic(*rule));
  }
  return skips;
}

}  // namespace

std::string list_names(std::vector<std::string> names) {
  if (names.size() <= max_listed_names) return strings::join(names, ", ");
  const std::size_t more = names.size() - max_listed_names;
  names.resize(max_listed_names);
  return fmt::format("{} and {} more", strings::join(names, ", "), more);
}

answers::KindExplanation explain_name(const Upstreams& upstreams, const oci::RepositoryName& name,
                                      const catalog::NameState& state, const catalog::Mode& mode) {
  const Resolution resolution = resolve_name(upstreams, name, state, mode);
  answers::KindExplanation explanation{.name = name.text(),
                                       .kind = kind_text(resolution.kind),
                                       .stored = state.kind.has_value(),
                                       .cache_of = state.upstream,
                                       .reason = reason_for_kind(resolution, state),
                                       .rules = {}};
  if (resolution.kind == RepositoryKind::cache && resolution.kind_from) {
    explanation.cache_of = resolution.kind_from->client->name();
  }
  for (std::size_t i = 0; i < upstreams.size(); ++i) {
    explanation.rules.push_back(judge_rule(upstreams[i], name, resolution, mode));
    explanation.rules.back().index = i;
  }
  return explanation;
}

Result<answers::CachePage> list_caches(catalog::Snapshot& view, const Upstreams& upstreams, const std::string& after) {
  HANSA_TRY(const auto kinds, catalog::list_kinds(view, "", after, max_kinds_per_page));
  answers::CachePage page;
  if (kinds.size() == max_kinds_per_page) page.next = kinds.back().name.text();
  for (const auto& [name, kind] : kinds) {
    if (kind != RepositoryKind::cache) continue;
    if (page.caches.size() == max_caches_per_page) {
      page.next = page.caches.back().name;
      break;
    }
    HANSA_TRY(answers::CacheSummary cache, summarize_cache(view, upstreams, name));
    page.caches.push_back(std::move(cache));
  }
  return page;
}

io::Task<Result<std::vector<std::string>>> list_skips(catalog::Catalog& catalog, const Upstreams& upstreams) {
  HANSA_CO_TRY(const auto namespaces,
               co_await catalog.read(catalog::Freshness::local, io::Pool::query, namespace_names));
  std::vector<std::string> skips = skips_of_rules(upstreams, namespaces);

  std::vector<std::string> hosted;
  std::string after;
  auto step = [&]() -> Result<bool> {
    HANSA_TRY(const auto kinds, catalog.read(catalog::list_kinds, "", after, max_kinds_per_page));
    for (const auto& [name, kind] : kinds) {
      const bool is_meant_as_cache = resolve_name(upstreams, name, {}).kind == RepositoryKind::cache;
      if (kind == RepositoryKind::hosted && is_meant_as_cache) hosted.push_back(name.text());
      after = name.text();
    }
    return kinds.size() < max_kinds_per_page;
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::query, std::move(step)));
  if (hosted.empty()) co_return skips;
  skips.push_back(
      "these repositories lie below the destination of an on-demand rule, but are hosted, so that rule is not "
      "asked for them: " +
      list_names(std::move(hosted)) + "; to change that, see `hansa sync set-kind NAME cache`");
  co_return skips;
}

}  // namespace hansa::mirror::kinds
