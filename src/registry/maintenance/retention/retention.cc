#include "registry/maintenance/retention/retention.h"

#include <fmt/core.h>
#include <re2/re2.h>

#include <algorithm>
#include <cstring>
#include <iterator>
#include <map>
#include <numeric>
#include <set>
#include <span>
#include <tuple>

#include "base/oci/version.h"

namespace hansa::maintenance {
namespace {

constexpr std::int64_t pattern_memory = 1024 * 1024;  // The memory limit of one compiled expression, in bytes.

std::string format_rule_duration(io::Duration duration) {
  constexpr std::int64_t minutes_of_hour = 60;
  const auto minutes = std::chrono::duration_cast<std::chrono::minutes>(duration).count();
  if (minutes % minutes_of_hour != 0) return fmt::format("{}m", minutes);
  return fmt::format("{}h", minutes / minutes_of_hour);
}

// Orders newest first: by the GC clock, then by revision or rank, and then by name to keep ties stable.
bool pushed_later(const Candidate& a, const Candidate& b) {
  return std::tie(a.ranks_last, a.pushed_ago, b.mod, b.rank, a.name) <
         std::tie(b.ranks_last, b.pushed_ago, a.mod, a.rank, b.name);
}

bool pushed_later_at_origin(const Candidate& a, const Candidate& b) {
  if (a.push_time.wall_ms != b.push_time.wall_ms) return a.push_time.wall_ms > b.push_time.wall_ms;
  if (a.push_time.is_from_guess() != b.push_time.is_from_guess()) return b.push_time.is_from_guess();
  // Guessed tags arrive in any order. Without different dates, build-10 is taken to follow build-9.
  return a.push_time.is_from_guess() ? ::strverscmp(a.name.c_str(), b.name.c_str()) > 0 : pushed_later(a, b);
}

bool is_higher_version(const Candidate& a, const Candidate& b) {
  return oci::compare_versions(a.name, b.name) > 0;
}

bool pulled_later(const Candidate& a, const Candidate& b) {
  constexpr io::Duration never = io::Duration::max();
  const auto key = [never](const Candidate& one) { return one.pulled_ago.value_or(never); };
  if (key(a) != key(b)) return key(a) < key(b);
  if (a.pulled_ms != b.pulled_ms) return a.pulled_ms > b.pulled_ms;
  return pushed_later(a, b);
}

using Precedes = bool (*)(const Candidate&, const Candidate&);
using Indices = std::vector<std::size_t>;  // Indices into the list of candidates.

// Applies one KeepRules entry to the candidates that belong to it.
class RuleEvaluator {
 public:
  RuleEvaluator(const KeepRules& rules, const std::vector<Candidate>& all, Indices members,
                std::vector<Decision>& decisions)
      : rules_(rules), all_(all), members_(std::move(members)), decisions_(decisions) {}

  void decide(const std::string& removal_reason) {
    if (rules_.unconditional()) return keep_all();
    for (const std::size_t i : members_) decisions_[i] = {false, removal_reason};
    const auto children = std::ranges::partition(members_, [this](std::size_t i) { return !all_[i].is_child; });
    const std::span images(members_.begin(), children.begin());
    const io::Duration last_rank = keep_top_pulled(images);
    keep_last_pulled_at_any_site(images);
    keep_top_pushed(images);
    if (rules_.most_recently_pulled != 0) {
      keep_new_builds(images, last_rank);
      keep_unknown_pulls(images, last_rank);
    }
    for (const std::size_t i : members_) {
      const Candidate& one = all_[i];
      const io::Duration used_ago = std::min(
          {one.pushed_ago, one.pulled_ago.value_or(one.pushed_ago), one.maybe_pulled_ago, one.child_pulled_ago});
      if (rules_.pulled_within && used_ago < *rules_.pulled_within) {
        keep(i, "pulledWithin " + format_rule_duration(*rules_.pulled_within));
      }
      if (rules_.pushed_within && one.pushed_ago < *rules_.pushed_within) {
        keep(i, "pushedWithin " + format_rule_duration(*rules_.pushed_within));
      }
    }
  }

 private:
  void keep(std::size_t index, const std::string& rule) {
    if (!decisions_[index].keep) decisions_[index] = {true, "kept by " + rule};
  }

  void keep_all() {
    for (const std::size_t i : members_) decisions_[i] = {true, "kept by its pattern"};
  }

  void keep_unknown_pulls(std::span<const std::size_t> of, io::Duration last_rank) {
    for (const std::size_t i : of) {
      const Candidate& one = all_[i];
      if (!one.pulls_known) keep(i, "mostRecentlyPulledCount, because the pull history is still too short");
      if (one.maybe_pulled_ago != io::Duration::max() && one.maybe_pulled_ago <= last_rank) {
        keep(i, "mostRecentlyPulledCount, because its last pull is unknown");
      }
      if (one.pulled_ms != 0 && one.pulled_ago == io::Duration::zero()) {
        keep(i, "mostRecentlyPulledCount, because it was pulled very recently");
      }
    }
  }

  // A pull of a manifest counts for all its tags at once, so they share one rank. New tags of a popular manifest
  // therefore do not displace other tags. Returns the age of the pull that has the last rank, or the maximum
  // if ranks are left.
  io::Duration keep_top_pulled(std::span<std::size_t> of) {
    const std::size_t count = rules_.most_recently_pulled;
    if (count == 0) return io::Duration::max();
    const std::string rule = fmt::format("mostRecentlyPulledCount {}", count);
    const auto others = std::ranges::partition(of, [&](std::size_t i) { return all_[i].pulled_ago.has_value(); });
    const std::span pulled(of.begin(), others.begin());
    std::ranges::sort(pulled, [&](std::size_t a, std::size_t b) { return pulled_later(all_[a], all_[b]); });
    std::size_t ranks = 0;
    std::set<oci::Digest> manifests;  // More than `ranks` if several were pulled in one millisecond.
    const Candidate* last = nullptr;
    for (const std::size_t i : pulled) {
      const Candidate& one = all_[i];
      const bool same_pull = last && one.pulled_ago == last->pulled_ago && one.pulled_ms == last->pulled_ms;
      if (!same_pull && ranks == count) break;
      if (!same_pull) ++ranks;
      keep(i, rule);
      manifests.insert(one.manifest);
      last = &one;
    }
    if (std::max(manifests.size(), ranks) < count) return io::Duration::max();
    return last->pulled_ago.value_or(io::Duration::max());
  }

  // New builds have places of their own, so that they neither displace the images that are in use nor lose against
  // those that are pulled every few minutes. The tags of one build share a place.
  void keep_new_builds(std::span<const std::size_t> of, io::Duration last_rank) {
    const std::size_t count = rules_.most_recently_pulled;
    const std::string rule = fmt::format("mostRecentlyPulledCount {}, because it was pushed recently", count);
    Indices recent;
    std::ranges::copy_if(of, std::back_inserter(recent), [&](std::size_t i) {
      return !all_[i].ranks_last && all_[i].pushed_ago <= std::max(last_rank, pull_history_warmup);
    });
    std::ranges::sort(recent, [this](std::size_t a, std::size_t b) { return pushed_later(all_[a], all_[b]); });
    std::map<oci::Digest, Indices> further_tags;
    Indices builds;  // The last pushed tag of each manifest.
    for (const std::size_t i : recent) {
      const auto [tags, is_first] = further_tags.try_emplace(all_[i].manifest);
      // The manifest of a tag that a mirror has yet to copy is unknown.
      (is_first || all_[i].manifest == oci::Digest() ? builds : tags->second).push_back(i);
    }
    for (const std::size_t i : top_with_versions(builds, count, pushed_later)) {
      keep(i, rule);
      for (const std::size_t further : further_tags[all_[i].manifest]) keep(further, rule);
    }
    keep_newest_at_origin(recent, count, rule);
  }

  // The age of another site's pull is rounded, so the sites may rank close pulls differently. They agree on the
  // wall-clock times, which therefore add to what the ages keep.
  void keep_last_pulled_at_any_site(std::span<std::size_t> of) {
    if (rules_.most_recently_pulled == 0 || of.empty() || !all_[of.front()].has_site_pulls) return;
    std::ranges::sort(of, std::greater<>(), [this](std::size_t i) { return all_[i].pulled_ms; });
    std::set<std::int64_t> times;
    for (const std::size_t i : of) {
      times.insert(all_[i].pulled_ms);
      if (all_[i].pulled_ms == 0 || times.size() > rules_.most_recently_pulled) return;
      keep(i, fmt::format("mostRecentlyPulledCount {}", rules_.most_recently_pulled));
    }
  }

  void keep_top_pushed(std::span<std::size_t> of) {
    const std::size_t count = std::min(rules_.most_recently_pushed, of.size());
    const std::string rule = fmt::format("mostRecentlyPushedCount {}", rules_.most_recently_pushed);
    for (const std::size_t i : top_with_versions(of, count, pushed_later)) {
      all_[i].push_time.is_from_guess() && !all_[i].is_version ? wait_if_guessed(i) : keep(i, rule);
    }
    keep_newest_at_origin(of, count, rule);
  }

  // The times come from wall clocks and from clients, so they add to what the order of arrival keeps.
  void keep_newest_at_origin(std::span<std::size_t> of, std::size_t count, const std::string& rule) {
    if (count == 0 || std::ranges::all_of(of, [&](std::size_t i) { return all_[i].push_time.is_local(); })) return;
    for (const std::size_t i : top_with_versions(of, count, pushed_later_at_origin)) keep(i, rule);
    keep_newest_despite_skew(of, count, rule);
    wait_unless_superseded(of, count);
  }

  // A client's push is newer than all that the registry had by then, even if the clock of a former primary was ahead.
  // Such a push has the time of its arrival, also in a standby's copy, whereas imported content has an earlier one.
  void keep_newest_despite_skew(std::span<std::size_t> of, std::size_t count, const std::string& rule) {
    const auto is_pushed = [](const Candidate& one) {
      return one.push_time.wall_ms == one.arrival_ms && !one.push_time.is_from_guess() && !one.is_version;
    };
    std::ranges::sort(of, [this](std::size_t a, std::size_t b) { return pushed_later(all_[b], all_[a]); });
    std::vector<std::pair<std::int64_t, std::size_t>> order;  // The corrected time, and the position in `of`.
    for (std::int64_t latest_ms = 0; const std::size_t i : of) {
      latest_ms = std::max(latest_ms, all_[i].push_time.wall_ms);
      order.emplace_back(is_pushed(all_[i]) ? latest_ms : all_[i].push_time.wall_ms, order.size());
    }
    std::ranges::sort(order, std::greater<>());
    order.resize(std::min(count, order.size()));
    for (const auto& [time_ms, position] : order) {
      if (is_pushed(all_[of[position]])) keep(of[position], rule);
    }
  }

  // A guessed push happened before its arrival, so a candidate with a later time is newer whatever the true order is.
  // Among versions, a higher number has the same effect.
  void wait_unless_superseded(std::span<std::size_t> of, std::size_t count) {
    const auto others = std::ranges::partition(of, [&](std::size_t i) { return all_[i].is_version; });
    const std::span versions(of.begin(), others.begin());
    const auto time_of = [this](std::size_t i) { return all_[i].push_time.wall_ms; };
    std::ranges::sort(versions, {}, time_of);
    std::ranges::sort(others, {}, time_of);
    const auto later_than = [&](std::size_t i, const auto& sorted) {
      return static_cast<std::size_t>(sorted.end() - std::ranges::lower_bound(sorted, all_[i].arrival_ms, {}, time_of));
    };
    for (const std::size_t i : others) {
      if (later_than(i, others) + later_than(i, versions) < count) wait_if_guessed(i);
    }
    for (std::size_t higher = 0; const std::size_t i : top(versions, count, is_higher_version)) {
      if (higher++ + later_than(i, others) < count) wait_if_guessed(i);
    }
  }

  void wait_if_guessed(std::size_t index) {
    if (decisions_[index].keep || !all_[index].push_time.is_guessed()) return;
    decisions_[index] = {false, "only after an owner confirms the guessed order of pushes", true};
  }

  // Like top(), but the highest versions take the places of the versions in the result.
  Indices top_with_versions(std::span<std::size_t> of, std::size_t count, Precedes before) const {
    const auto is_version = [this](std::size_t i) { return all_[i].is_version; };
    Indices chosen = top(of, count, before);
    const std::size_t places = std::erase_if(chosen, is_version);
    const auto others = std::ranges::partition(of, is_version);
    for (const std::size_t i : top({of.begin(), others.begin()}, places, is_higher_version)) chosen.push_back(i);
    return chosen;
  }

  // Returns the first `count` candidates in order.
  Indices top(std::span<std::size_t> of, std::size_t count, Precedes before) const {
    const std::size_t taken = std::min(count, of.size());
    const auto middle = of.begin() + static_cast<std::ptrdiff_t>(taken);
    std::ranges::partial_sort(of, middle, [&](std::size_t a, std::size_t b) { return before(all_[a], all_[b]); });
    return Indices(of.begin(), middle);
  }

  const KeepRules& rules_;
  const std::vector<Candidate>& all_;
  Indices members_;
  std::vector<Decision>& decisions_;
};

}  // namespace

Result<TagPattern> TagPattern::compile(std::string_view text) {
  if (text.size() > max_tag_pattern) {
    return make_error(ErrorCode::invalid, Subject::config,
                      fmt::format("a tag pattern must not be longer than {} bytes", max_tag_pattern));
  }
  re2::RE2::Options options(re2::RE2::Quiet);
  options.set_max_mem(pattern_memory);
  options.set_never_capture(true);
  TagPattern out;
  out.text_ = text;
  auto expression = std::make_shared<const re2::RE2>(re2::StringPiece(text.data(), text.size()), options);
  if (!expression->ok()) {
    return make_error(ErrorCode::invalid, Subject::config,
                      "\"" + out.text_ + "\" is not a valid regular expression: " + expression->error());
  }
  out.expression_ = std::move(expression);
  return out;
}

bool TagPattern::matches(std::string_view tag) const {
  return re2::RE2::PartialMatch(re2::StringPiece(tag.data(), tag.size()), *expression_);
}

ArtifactKind artifact_kind_of(const catalog::ManifestRecord& manifest) {
  if (manifest.is_build_cache) return ArtifactKind::cache;
  const std::string& type = manifest.artifact_type;
  if (type == "application/vnd.cncf.helm.config.v1+json") return ArtifactKind::chart;
  if (type == oci::media_type::image_config || type == "application/vnd.docker.container.image.v1+json")
    return ArtifactKind::image;
  return type.empty() ? ArtifactKind::image : ArtifactKind::other;
}

bool KeepRules::takes(ArtifactKind kind) const {
  return kinds.empty() || std::ranges::count(kinds, kind) > 0;
}

bool KeepRules::applies_to(std::string_view tag) const {
  return patterns.empty() || std::ranges::any_of(patterns, [tag](const TagPattern& one) { return one.matches(tag); });
}

bool KeepRules::unconditional() const {
  return most_recently_pushed == 0 && most_recently_pulled == 0 && !pushed_within && !pulled_within;
}

bool KeepRules::names_digest_tag(std::string_view tag) const {
  const std::string_view suffix = tag.substr(tag.rfind('.') + 1);  // The whole tag if it has none.
  return std::ranges::any_of(patterns, [&](const TagPattern& one) {
    return (one.text().contains("sha256") || (!suffix.empty() && one.text().contains(suffix))) && one.matches(tag);
  });
}

const KeepRules* RetentionPolicy::rules_of(std::string_view tag, std::optional<ArtifactKind> kind) const {
  const auto found = std::ranges::find_if(
      keep_tags, [&](const KeepRules& one) { return (!kind || one.takes(*kind)) && one.applies_to(tag); });
  return found == keep_tags.end() ? nullptr : &*found;
}

bool RetentionPolicy::applies_to(const oci::RepositoryName& name) const {
  return std::ranges::any_of(repositories, [&name](const oci::Glob& glob) { return glob.matches(name.text()); });
}

const RetentionPolicy* Retention::policy_of(const oci::RepositoryName& name) const {
  const auto found =
      std::ranges::find_if(policies, [&name](const RetentionPolicy& policy) { return policy.applies_to(name); });
  return found == policies.end() ? nullptr : &*found;
}

std::vector<Decision> decide_tags(const std::vector<KeepRules>& keep, const std::vector<Candidate>& tags) {
  std::vector<Decision> decisions(tags.size());
  if (keep.empty()) return decisions;
  std::map<std::pair<const KeepRules*, std::optional<ArtifactKind>>, Indices> groups;
  for (std::size_t i = 0; i < tags.size(); ++i) {
    const Candidate& tag = tags[i];
    const auto takes_kind = [&](const KeepRules& one) { return tag.kind && one.takes(*tag.kind); };
    const auto first =
        std::ranges::find_if(keep, [&](const KeepRules& one) { return takes_kind(one) && one.applies_to(tag.name); });
    if (first != keep.end()) {
      groups[{&*first, first->kinds.empty() ? std::nullopt : tag.kind}].push_back(i);
    } else if (std::ranges::any_of(keep, takes_kind)) {
      decisions[i] = {false, "no pattern of keepTags matches it"};
    }
  }
  for (auto& [group, members] : groups) {
    RuleEvaluator(*group.first, tags, std::move(members), decisions).decide("no rule of keepTags keeps it");
  }
  return decisions;
}

std::vector<Decision> decide_untagged(const KeepRules& keep, const std::vector<Candidate>& manifests) {
  std::vector<Decision> decisions(manifests.size());
  Indices all(manifests.size());
  std::iota(all.begin(), all.end(), std::size_t{0});
  RuleEvaluator(keep, manifests, std::move(all), decisions).decide("no rule of keepUntagged keeps it");
  return decisions;
}

std::size_t tags_of_round(std::size_t expiring) {
  constexpr std::size_t least = 1000;
  constexpr std::size_t parts = 8;
  return std::max(least, expiring / parts);
}

}  // namespace hansa::maintenance
