#include "store/blob/chain/choose_source.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace hansa::chain {
namespace {

// A receiver moves to a source with fewer bytes only if that catches up within this many seconds.
constexpr double max_catch_up_seconds = 10;

double seconds_in(io::Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

// Where the bytes of a node come from, according to the list.
struct Path {
  enum class End : std::uint8_t {
    unvisited,
    nowhere,   // A node on the path has no source, or the path is a cycle.
    reader,    // The path leads through the receiver that needs a source.
    unlisted,  // A node on the path gets bytes from a node that does not report here.
    root,      // The origin or a complete node.
  };
  End end = End::unvisited;
  std::size_t hops = 0;
};

// Returns how the path ends at `place`, or End::unvisited if it continues with that node's source.
Path::End end_at(std::span<const Entry> list, Place place, Place reader, io::MonotonicTime now) {
  const Entry& entry = list[place];
  if (place == reader) return Path::End::reader;
  if (!entry.is_live(now) || (!entry.report.complete && entry.source == from_nowhere)) return Path::End::nowhere;
  if (entry.report.complete || entry.source == from_origin) return Path::End::root;
  if (list[entry.source].is_live(now)) return Path::End::unvisited;
  return entry.is_stalled() ? Path::End::nowhere : Path::End::unlisted;
}

std::vector<Path> trace_paths(std::span<const Entry> list, Place reader, io::MonotonicTime now) {
  std::vector<Path> paths(list.size());
  std::vector<Place> walked;
  for (Place start = 0; start < list.size(); ++start) {
    Place at = start;
    while (paths[at].end == Path::End::unvisited) {
      paths[at].end = end_at(list, at, reader, now);
      if (paths[at].end != Path::End::unvisited) break;
      paths[at].end = Path::End::nowhere;  // It remains so if the walk returns here.
      walked.push_back(std::exchange(at, list[at].source));
    }
    for (Path path = paths[at]; !walked.empty(); walked.pop_back()) {
      ++path.hops;
      paths[walked.back()] = path;
    }
  }
  return paths;
}

// Lower is better, and the fields are compared in order. An ordinary receiver avoids a demoted source above all. A
// demoted receiver avoids a full source above all, because it would take bandwidth from the other readers.
struct Cost {
  bool major = false;
  bool minor = false;
  bool is_new = false;
  bool is_behind = false;
  std::size_t copies_sent = 0;
  std::size_t hops = 0;
  auto operator<=>(const Cost&) const = default;
};

// Rates the nodes of a list as sources for one receiver.
class Candidates {
 public:
  Candidates(std::span<const Entry> list, Place reader, Place previous, io::MonotonicTime now)
      : list_(list), reader_(list[reader]), now_(now), paths_(trace_paths(list, reader, now)) {
    for (Place place = 0; place < list.size(); ++place) {
      const Entry& other = list[place];
      if (place == reader || other.source >= list.size() || !other.is_live(now)) continue;
      // A demoted reader gives way to an ordinary one at its next report.
      if (!other.is_demoted(now) || reader_.is_demoted(now)) ++readers_[other.source];
    }
    for (Place at = previous; at < list.size() && !is_upstream_[at]; at = list[at].source) is_upstream_[at] = true;
  }

  // Returns nullopt if the node cannot be the source.
  std::optional<Cost> cost_of(Place place) const {
    const Entry& source = list_[place];
    const bool is_new = place != reader_.source;
    if (!is_permitted(place) || !(is_new ? can_begin(place) : can_continue(place))) return std::nullopt;
    const std::size_t places = max_readers(std::max(source.report.size, reader_.report.size));
    const bool is_full = readers_[place] >= places;
    const bool is_demoted = source.is_demoted(now_) || place == reader_.lagged_behind;
    return Cost{.major = reader_.is_demoted(now_) ? is_full : is_demoted,
                .minor = reader_.is_demoted(now_) ? is_demoted : is_full,
                .is_new = is_new,
                .is_behind = deficit_of(place) > 0,
                .copies_sent = source.readers_so_far / places,
                .hops = paths_[place].hops};
  }

 private:
  // After wrong bytes, any node that has not restarted too may still hold them.
  bool is_permitted(Place place) const {
    const Entry& source = list_[place];
    return !source.is_culprit() && source.report.restarts >= reader_.report.restarts &&
           std::ranges::count(reader_.avoids, place) == 0;
  }

  bool can_continue(Place place) const {
    if (!reader_.is_stalled()) return true;
    const Entry& source = list_[place];
    // A new tracker has to wait for the reports of all receivers.
    if (!source.has_reported) return now_ - reader_.listed_at < report_lifetime;
    // If the chain is broken further up, the receiver next to the break repairs it.
    return source.is_live(now_) && paths_[place].end != Path::End::reader;
  }

  bool can_begin(Place place) const {
    const Report& source = list_[place].report;
    if (source.first > reader_.report.received) return false;
    // The unknown part of the path may lead through the reader, but not if this node has more bytes.
    if (paths_[place].end == Path::End::unlisted) return source.received > reader_.report.received;
    const double left = static_cast<double>(reader_.report.size) - static_cast<double>(reader_.report.received);
    const double awaited = std::max(0.0, std::min(list_[place].rate * max_catch_up_seconds, left / 2));
    return paths_[place].end == Path::End::root && deficit_of(place) <= awaited;
  }

  // Returns how many bytes the node lacks that the reader has.
  double deficit_of(Place place) const {
    if (is_upstream_[place]) return 0;
    return static_cast<double>(reader_.report.received) - list_[place].expected_bytes(now_);
  }

  const std::span<const Entry> list_;
  const Entry& reader_;
  const io::MonotonicTime now_;
  const std::vector<Path> paths_;
  std::vector<std::size_t> readers_ = std::vector<std::size_t>(list_.size());
  std::vector<bool> is_upstream_ = std::vector<bool>(list_.size());  // The reader's bytes have passed through it.
};

}  // namespace

std::size_t max_readers(std::uint64_t size) {
  return size == 0 ? 1 : std::clamp<std::uint64_t>(max_bytes_per_source / size, 1, max_readers_per_source);
}

bool Entry::is_live(io::MonotonicTime now) const {
  if (report.complete && has_withheld) return false;  // A false claim would hide its own source.
  const io::Duration lifetime = report.complete ? complete_lifetime : report_lifetime;
  return has_reported && !has_failed && !report.gone && now - reported_at < lifetime;
}

double Entry::expected_bytes(io::MonotonicTime now) const {
  return static_cast<double>(report.received) + rate * seconds_in(now - reported_at);
}

Place choose_source(std::span<const Entry> list, Place reader, Place previous, io::MonotonicTime now) {
  const Candidates candidates(list, reader, previous, now);
  Place best = from_origin;
  std::optional<Cost> lowest;
  for (Place place = 0; place < list.size(); ++place) {
    const auto cost = candidates.cost_of(place);
    if (!cost || (lowest && *lowest <= *cost)) continue;
    best = place;
    lowest = cost;
  }
  // A receiver leaves the origin only for a source that delays no other node. Two chains then become one.
  if (lowest && list[reader].source == from_origin) {
    if (lowest->major || (lowest->minor && !list[reader].is_demoted(now))) return from_origin;
  }
  return best;
}

}  // namespace hansa::chain
