// ReceiverList is the tracker's list of the nodes that receive one blob. It turns their reports into judgements, such
// as which receiver is slow, and answers each report with the result of choose_source(). It performs no I/O.
//
// Thread safety: none.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <unordered_map>
#include <vector>

#include "store/blob/chain/choose_source.h"

namespace hansa::chain {

inline constexpr std::size_t max_receivers = 8192;  // For one blob.
// A receiver stays at the end of its chain for this long after it was last seen to be slow.
inline constexpr io::Duration demotion_time = std::chrono::seconds(10);
// A slow head cannot be told from a slow origin. If a transfer will last this long, the head and its reader change
// places, which costs at most one report_interval of duplicate bytes. The second change needs four times as long.
inline constexpr io::Duration min_time_to_replace_head = std::chrono::seconds(40);
inline constexpr std::size_t max_replaced_heads = 2;

class ReceiverList {
 public:
  // Records a report, and returns the first three fields of the reply. Fails with ErrorCode::too_many beyond
  // max_receivers.
  Result<Reply> answer(const std::string& node, Report report, io::MonotonicTime now);
  // Lists the tracker's own copy or transfer, unless it has reported recently. It gets no source.
  void offer(const std::string& node, Report report, io::MonotonicTime now);
  // Returns true if some node is still receiving the blob.
  bool has_receivers(io::MonotonicTime now) const;

 private:
  // The measurements of one Entry.
  struct Progress {
    io::MonotonicTime sampled_at = {};
    std::uint64_t sampled_bytes = 0;
    std::size_t samples = 0;     // With the current source.
    std::size_t lagging = 0;     // Samples in a row in which it fell behind its source.
    std::size_t starved = 0;     // Reports in a row in which it got nothing, although its source had more.
    std::size_t complaints = 0;  // Readers that fell behind it.
  };

  Place place_of(const std::string& node, io::MonotonicTime now);
  void record(Place place, Report report, io::MonotonicTime now);
  bool sample_rate(Place place, io::MonotonicTime now);
  void judge_speed(Place place, io::MonotonicTime now);
  void judge_stall(Place place);
  bool should_replace_head(Place place, io::MonotonicTime now) const;
  void assign(Place place, Place source);

  std::vector<Entry> entries_;
  std::vector<Progress> progress_;  // In the same order.
  std::unordered_map<std::string, Place> places_;
  double best_rate_ = 0;
  std::size_t replaced_heads_ = 0;
  bool urgent_ = false;
};

}  // namespace hansa::chain
