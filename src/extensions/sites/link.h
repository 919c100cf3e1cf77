// A Link fetches from another site what this site lacks. Every node has its own links, so that no revocation waits for
// the election of a leader.
//
// The coroutines fail like post_to_site() and catalog::Catalog.
//
// Thread safety: use it on the executor of the index. The ports and the index must outlive it.
#pragma once

#include <array>
#include <chrono>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "extensions/sites/protocol.h"
#include "extensions/sites/state/plans.h"

namespace hansa::sites {

inline constexpr io::Duration poll_interval = std::chrono::seconds(1);
// The rest of a page is left to the next round, which begins with the latest revocations.
inline constexpr io::Duration max_page_time = std::chrono::milliseconds(700);
inline constexpr io::Duration max_healthy_age = std::chrono::seconds(30);
inline constexpr std::size_t max_listed_records = 1000;

class Link {
 public:
  Link(const Ports& ports, EntryIndex& index, std::string site)
      : ports_(ports), index_(index), site_(std::move(site)), began_(ports.clock.boot()) {}

  // Runs until it is cancelled or the site is no longer paired.
  io::Task<void> run();

  // Asks the site for its state, and adopts what it knows of promotions and members.
  io::Task<Result<SiteState>> ask_state();
  // Returns the keys of the entries that differ in either direction. It stops after more than max_listed_records.
  io::Task<Result<std::set<std::string>>> differences(Sums other);

  const SiteState& last_state() const { return state_; }
  // Returns true if the last ask_state() failed because the site is silent or no longer acts as a paired one.
  bool seems_lost() const { return seems_lost_; }
  bool is_connected() const { return contact_ && error_.empty(); }
  std::optional<io::BootTime> last_contact() const { return contact_; }
  // Returns the latest time at which the site, as the primary of `now`, had nothing that this site lacks now.
  std::optional<io::BootTime> copied_at(const Pairing& now) const {
    return context_of(now) == copied_context_ ? copied_ : std::nullopt;
  }
  // Returns why this site fails to follow the other, or an empty string.
  std::string problem() const;

 private:
  // One pass over all buckets that differ. It takes one page in each round.
  struct Pass {
    Position position = {};
    io::BootTime began = {};
    std::string context = {};
    std::string error = {};       // Of this pass.
    std::string last_error = {};  // It stays until a pass has had none.
  };

  // A pass counts only within one term, and not after this site has joined again.
  static std::string context_of(const Pairing& now) { return now.group.term.id + now.self.secret; }

  Result<Pairing> pairing() const;
  io::Task<Result<Json>> call(const char* verb, Json request);
  io::Task<Result<void>> run_round();
  io::Task<Result<void>> advance(Aspect aspect, const Pairing& now, io::BootTime asked);
  // Returns the last key that it has handled if there are more, and otherwise an empty string.
  io::Task<Result<std::string>> fetch(Json request, Pass& pass);
  io::Task<Result<void>> merge(Sender sender, std::span<const Entry> entries);
  io::Task<Result<void>> merge_each(const Sender& sender, std::span<const Entry> entries, Pass& pass);

  const Ports& ports_;
  EntryIndex& index_;
  const std::string site_;
  const io::BootTime began_;
  SiteState state_;
  std::array<Pass, 2> passes_;  // By Aspect.
  bool has_progressed_ = false;
  bool seems_lost_ = false;
  std::string error_;
  std::optional<io::BootTime> contact_;
  std::optional<io::BootTime> current_;  // When the latest complete pass of all that this link fetches began.
  std::optional<io::BootTime> copied_;
  std::string copied_context_;
};

}  // namespace hansa::sites
