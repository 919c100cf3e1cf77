#include "cluster/status/condition.h"

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>

#include "cluster/json_fields.h"

namespace hansa::cluster {
namespace {

struct AbilityWords {
  Ability ability;
  std::string_view name;
  std::string_view fault;
};

constexpr AbilityWords ability_words[] = {
    {Ability::write_view, "write_view", "cannot write the metadata on its disk"},
    {Ability::store_blobs, "store_blobs", "cannot store blobs"},
    {Ability::store_sub_paths, "store_sub_paths", "cannot store the blobs of storage.subPaths"},
    {Ability::read_metadata, "read_metadata", "cannot read the current metadata"},
    {Ability::commit, "commit", "cannot change the metadata"},
    {Ability::vote, "vote", "has an etcd voter that does not vote"},
    {Ability::call_peers, "call_peers", "cannot reach any other member"},
    {Ability::be_called, "be_called", "cannot be reached by the other members"}};

constexpr std::uint64_t max_age_ms = 365ULL * 24 * 3600 * 1000;  // Keeps the conversion from overflowing.

const AbilityWords& words_of(Ability ability) {
  return *std::ranges::find(ability_words, ability, &AbilityWords::ability);
}

}  // namespace

std::string_view to_string(Ability ability) {
  return words_of(ability).name;
}

std::string_view fault_text(Ability ability) {
  return words_of(ability).fault;
}

bool Condition::lacks(Ability ability) const {
  const auto found = abilities.find(ability);
  return found != abilities.end() && !found->second.error.empty();
}

nlohmann::json encode_condition(const Condition& condition) {
  nlohmann::json out = {{"ready", condition.ready}, {"abilities", nlohmann::json::object()}};
  if (!condition.reason.empty()) out["reason"] = condition.reason;
  if (condition.share_layout != 0) out["share_layout"] = condition.share_layout;
  if (condition.unobtainable_blobs != 0) out["unobtainable_blobs"] = condition.unobtainable_blobs;
  for (const auto& [ability, state] : condition.abilities) {
    nlohmann::json& one = out["abilities"][std::string(to_string(ability))];
    one["age_ms"] = static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(state.age).count());
    if (!state.error.empty()) one["error"] = state.error;
    if (state.in_doubt) one["in_doubt"] = true;
  }
  return out;
}

Condition decode_condition(const nlohmann::json& json) {
  Condition condition{.ready = flag_in(json, "ready"),
                      .reason = text_in(json, "reason").value_or(""),
                      .share_layout = number_in(json, "share_layout").value_or(0),
                      .unobtainable_blobs = number_in(json, "unobtainable_blobs").value_or(0)};
  const auto abilities = json.find("abilities");
  if (abilities == json.end() || !abilities->is_object()) return condition;
  for (const AbilityWords& words : ability_words) {
    const auto one = abilities->find(std::string(words.name));
    if (one == abilities->end() || !one->is_object()) continue;
    const std::uint64_t age = std::min(number_in(*one, "age_ms").value_or(max_age_ms), max_age_ms);
    condition.abilities[words.ability] = {.error = text_in(*one, "error").value_or(""),
                                          .in_doubt = flag_in(*one, "in_doubt"),
                                          .age = std::chrono::milliseconds(static_cast<std::int64_t>(age))};
  }
  return condition;
}

}  // namespace hansa::cluster
