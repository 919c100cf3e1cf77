#include "cluster/routing/choose.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <limits>
#include <tuple>

#include "base/rendezvous.h"

namespace hansa::cluster {
namespace {

std::uint64_t weight_of(std::string_view key, std::string_view id) {
  return rendezvous::score(rendezvous::seed(key), rendezvous::seed(id));
}

}  // namespace

std::string source_key(const oci::Digest& digest, std::uint64_t offset) {
  return fmt::format("{}:{}", digest.text(), offset / range_bucket);
}

std::vector<Source> without_silent_peers(std::vector<Source> sources, const io::NodeId& self) {
  const bool any_answers =
      std::ranges::any_of(sources, [&](const Source& one) { return one.id != self && !one.silent; });
  if (any_answers) std::erase_if(sources, [](const Source& one) { return one.silent; });
  return sources;
}

std::optional<std::size_t> choose_source(std::span<const Source> sources, std::string_view key, std::uint64_t bytes) {
  if (sources.empty()) return std::nullopt;
  const auto least = std::ranges::min_element(sources, {}, &Source::load)->load;
  const std::uint64_t slack =
      bytes > std::numeric_limits<std::uint64_t>::max() / load_slack ? bytes : bytes * load_slack;
  std::optional<std::size_t> best;
  std::uint64_t heaviest = 0;
  for (std::size_t i = 0; i < sources.size(); ++i) {
    if (sources[i].load - least >= slack && sources[i].load != least) continue;
    const std::uint64_t weight = weight_of(key, sources[i].id.value());
    if (best && weight <= heaviest) continue;
    best = i;
    heaviest = weight;
  }
  return best;
}

std::vector<std::size_t> choose_extra_copies(std::span<const Source> candidates, const io::NodeId& self,
                                             const oci::Digest& digest, double pulls) {
  const std::string key = digest.text();
  std::vector<std::tuple<bool, std::uint64_t, std::size_t>> ranked;
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    ranked.emplace_back(candidates[i].id == self, weight_of(key, candidates[i].id.value()), i);
  }
  std::ranges::sort(ranked, std::greater());
  ranked.resize(std::min(ranked.size(), static_cast<std::size_t>(pulls / pulls_per_extra_copy)));
  std::vector<std::size_t> chosen;
  for (const auto& one : ranked) chosen.push_back(std::get<2>(one));
  return chosen;
}

}  // namespace hansa::cluster
