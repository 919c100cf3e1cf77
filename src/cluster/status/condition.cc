#include "cluster/status/condition.h"

#include <algorithm>
#include <chrono>

#include "base/json_fields.h"

namespace hansa::problems {

void for_fields(Is<Problem> auto& problem, auto field) {
  field("name", problem.name);
  field("text", problem.text);
}

}  // namespace hansa::problems

namespace hansa::cluster {

// The field "abilities" is added separately.
void for_fields(Is<Condition> auto& condition, auto field) {
  field("ready", condition.ready);
  field.sparse("reason", condition.reason);
  field.sparse("share_layout", condition.share_layout);
  field.sparse("unobtainable_blobs", condition.unobtainable_blobs);
  field.sparse("problems", condition.problems);
}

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
    {Ability::be_called, "be_called", "cannot be reached by the other members"},
    {Ability::use_disk, "use_disk", "has no space for its view and its caches"}};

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

bool Condition::is_faulty() const {
  return !ready && std::ranges::any_of(abilities, [](const auto& one) { return !one.second.error.empty(); });
}

Json encode_condition(const Condition& condition) {
  Json out = with_fields({{"abilities", Json::object()}}, condition);
  for (const auto& [ability, state] : condition.abilities) {
    Json& one = out["abilities"][std::string(to_string(ability))];
    one["age_ms"] = static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(state.age).count());
    if (!state.error.empty()) one["error"] = state.error;
    if (state.in_doubt) one["in_doubt"] = true;
  }
  return out;
}

Condition decode_condition(const Json& json) {
  Condition condition;
  read_json(json, condition, Strictness::lenient);
  for (const AbilityWords& words : ability_words) {
    const Json& one = json_member(json_member(json, "abilities"), words.name);
    if (!one.is_object()) continue;
    const std::uint64_t age = std::min(find_json_number(one, "age_ms").value_or(max_age_ms), max_age_ms);
    condition.abilities[words.ability] = {.error = json_string(one, "error"),
                                          .in_doubt = json_flag(one, "in_doubt"),
                                          .age = std::chrono::milliseconds(static_cast<std::int64_t>(age))};
  }
  return condition;
}

}  // namespace hansa::cluster
