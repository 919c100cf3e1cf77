#include "catalog/node_turns.h"

#include <algorithm>

namespace hansa::catalog {

Result<void> NodeTurns::note(Snapshot& view, const std::vector<std::string>& contested, Revision revision,
                             io::MonotonicTime began, io::MonotonicTime now, io::Duration max_length) {
  HANSA_TRY(const auto alive, view.range(keys::alive(""), "", max_awaited_turns + 1));
  if (alive.size() < 2) return {};
  const io::Duration length = std::clamp<io::Duration>((now - began) * 2, min_turn_length, max_length);
  for (const std::string& key : contested) {
    HANSA_TRY(const auto record, view.get(key));
    // Most new records, such as the manifest, are never written again.
    if (record == nullptr || record->mod < revision || record->version == 1) continue;
    const std::uint64_t version = record->version - (record->mod > revision ? 1 : 0);
    const MutexLock guard(mutex_);
    const Turn* const last = turns_.peek(key);
    const std::uint64_t streak = last != nullptr && last->version + 1 == version ? last->streak + 1 : 0;
    turns_.put(key,
               {.version = version, .other_nodes = alive.size() - 1, .streak = streak, .ended = now, .length = length},
               1);
    if (turns_.size() > max_remembered_turns) turns_.take_oldest();
  }
  // Turns that are over would only take memory.
  const MutexLock guard(mutex_);
  const io::Duration longest_wait = max_length * static_cast<int>(max_awaited_turns);
  while (turns_.size() > 0 && now - turns_.oldest().ended > longest_wait) turns_.take_oldest();
  return {};
}

bool NodeTurns::knows_any(const std::vector<std::string>& contested) {
  const MutexLock guard(mutex_);
  for (const std::string& key : contested) {
    if (turns_.peek(key) != nullptr) return true;
  }
  return false;
}

Result<io::Duration> NodeTurns::pause(Snapshot& view, const std::vector<std::string>& contested,
                                      io::MonotonicTime now) {
  constexpr int checks_per_turn = 16;
  for (const std::string& key : contested) {
    HANSA_TRY(const auto record, view.get(key));
    const MutexLock guard(mutex_);
    const Turn* const turn = turns_.peek(key);
    if (turn == nullptr || record == nullptr || record->version < turn->version) continue;
    if (turn->streak % commits_per_idle_turn != 0) continue;
    const std::uint64_t taken = record->version - turn->version;
    if (taken < turn->other_nodes && now - turn->ended < turn->length * static_cast<int>(taken + 1)) {
      return turn->length / checks_per_turn;
    }
  }
  return io::Duration::zero();
}

}  // namespace hansa::catalog
