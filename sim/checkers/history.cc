#include "sim/checkers/history.h"

#include <algorithm>
#include <optional>
#include <unordered_set>

namespace hansa::sim {
namespace {

using Kind = Operation::Kind;

constexpr std::size_t max_states = 2'000'000;
// The longest chain of unknown operations that one response can require: a write, a swap and a removal.
constexpr int max_unknown = 3;

// Returns the register's value after the operation, or nullopt if the operation's result is impossible in `state`.
std::optional<std::string> apply(const Operation& operation, const std::string& state, bool vanishes) {
  switch (operation.kind) {
    case Kind::write: return operation.value;
    case Kind::remove: return state.empty() ? std::nullopt : std::optional<std::string>("");
    case Kind::erase: return state == operation.value ? std::string() : state;
    case Kind::read:
      if (state == operation.value || (vanishes && operation.value.empty())) return operation.value;
      return std::nullopt;
    case Kind::swap: return state == operation.expected ? std::optional(operation.value) : std::nullopt;
    case Kind::differs: return state == operation.expected ? std::nullopt : std::optional(state);
  }
  return std::nullopt;
}

class Search {
 public:
  Search(const std::vector<Operation>& operations, bool vanishes) : vanishes_(vanishes) {
    for (const auto& one : operations) (one.known ? known_ : unknown_).push_back(&one);
    std::ranges::sort(known_, {}, &Operation::began);
    done_.assign(known_.size(), '0');
    used_.assign(unknown_.size(), '0');
  }

  bool run() { return step(""); }
  bool gave_up() const { return seen_.size() >= max_states; }

 private:
  bool step(const std::string& state) {
    const auto first = done_.find('0');
    if (first == std::string::npos) return true;
    if (gave_up() || !seen_.insert(done_.substr(first) + std::to_string(first) + used_ + state).second) return false;
    // The next operation must have begun before any remaining operation ended.
    io::Duration end = io::Duration::max();
    for (std::size_t i = first; i < known_.size(); ++i) {
      if (done_[i] == '0') end = std::min(end, known_[i]->ended);
    }
    for (std::size_t i = first; i < known_.size() && known_[i]->began <= end; ++i) {
      if (done_[i] != '0') continue;
      done_[i] = '1';
      if (try_linearize(*known_[i], state, end, max_unknown)) return true;
      done_[i] = '0';
    }
    return false;
  }

  // Tries to linearize `next`, either directly or after up to `more` unknown operations that affect its result.
  bool try_linearize(const Operation& next, const std::string& state, io::Duration end, int more) {
    const auto after = apply(next, state, vanishes_);
    if (after && step(*after)) return true;
    if (more == 0 || next.kind == Kind::write || (after && next.kind != Kind::erase)) return false;
    for (std::size_t i = 0; i < unknown_.size(); ++i) {
      if (used_[i] != '0' || unknown_[i]->began > end) continue;
      const auto changed = apply(*unknown_[i], state, vanishes_);
      if (!changed || *changed == state) continue;
      if (next.kind == Kind::erase && more == 1 && *changed != next.value) continue;
      used_[i] = '1';
      if (try_linearize(next, *changed, end, more - 1)) return true;
      used_[i] = '0';
    }
    return false;
  }

  const bool vanishes_;
  std::vector<const Operation*> known_;  // Sorted by call time.
  std::vector<const Operation*> unknown_;
  std::string done_;                      // '1' for each entry of known_ that is linearized.
  std::string used_;                      // The same for unknown_.
  std::unordered_set<std::string> seen_;  // Never iterated, so its order cannot affect the run.
};

std::string format_operation(const Operation& one) {
  const auto printable = [](const std::string& value) { return value.empty() ? std::string("nothing") : value; };
  const auto seconds = [](io::Duration time) { return std::to_string(std::chrono::duration<double>(time).count()); };
  std::string out =
      "  " + seconds(one.began) + " to " + (one.known ? seconds(one.ended) : "?") + " " + one.actor + ": ";
  switch (one.kind) {
    case Kind::write: out += "write " + one.value; break;
    case Kind::remove: out += "remove"; break;
    case Kind::erase: out += "erase " + one.value; break;
    case Kind::read: out += "read " + printable(one.value); break;
    case Kind::swap: out += "write " + one.value + " over " + printable(one.expected); break;
    case Kind::differs: out += "observed a value other than " + printable(one.expected); break;
  }
  return out + "\n";
}

}  // namespace

std::string History::check() const {
  Search search(operations_, vanishes_);
  if (search.run()) return {};
  std::string out = search.gave_up() ? "the search exceeded its state limit\n" : "no order explains these operations\n";
  auto sorted = operations_;
  std::ranges::sort(sorted, {}, &Operation::began);
  for (const auto& one : sorted) out += format_operation(one);
  return out;
}

}  // namespace hansa::sim
