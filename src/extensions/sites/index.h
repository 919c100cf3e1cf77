// EntryIndex keeps a hash of each entry in memory, so that two sites find their differences without reading what is
// equal. It needs no position in the other site's history, and is therefore right after any restore.
//
// Thread safety: use it on one executor. The store and the catalog must outlive it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "catalog/catalog.h"
#include "catalog/jobs/feed_consumer.h"

namespace hansa::sites {

inline constexpr std::size_t bucket_count = 256;
inline constexpr std::size_t max_listed_hashes = 8192;  // In one request, unless a single bucket has more.
inline constexpr std::size_t max_recent_revocations = 64;

// What a hash covers. An entry without revocations has the hash 0 for those.
enum class Aspect : std::uint8_t { revocations, everything };

using Sums = std::array<std::uint64_t, bucket_count>;  // Of the hashes in each bucket.
using Position = std::pair<std::size_t, std::string>;  // A bucket and a key.
using KeyHashes = std::vector<std::pair<std::string, std::uint64_t>>;

Position position_of(const std::string& key);

// Asks another site for the entries in some buckets that the asking site lacks.
struct Query {
  Aspect aspect = Aspect::everything;
  Position after = {};
  std::vector<std::size_t> buckets = {};  // Ascending.
  std::vector<std::uint64_t> known = {};
};

class EntryIndex {
 public:
  EntryIndex(meta::MetadataStore& store, catalog::Catalog& catalog);

  // Follows the store until it fails or is cancelled. Another call reads all entries again.
  io::Task<Result<void>> follow();
  // Waits until the index has all that the view has now. Fails with ErrorCode::unavailable if that takes seconds.
  io::Task<Result<void>> catch_up();

  std::size_t size() const { return state_.items.size(); }
  const Sums& sums(Aspect aspect) const { return state_.sums[std::to_underlying(aspect)]; }
  std::uint64_t total() const;  // The sum of all hashes of Aspect::everything.
  // Returns the entries with the latest revocations, newest first, and those of another site's list that differ here.
  KeyHashes recently_revoked() const;
  std::vector<std::string> differing(const KeyHashes& revoked) const;
  // Returns the query for the next buckets that differ from `other`. It has none if no further one does.
  Query query_for(Aspect aspect, const Sums& other, const Position& after) const;
  std::vector<std::string> answer(const Query& query, std::size_t limit) const;
  std::vector<std::uint64_t> hashes_in(Aspect aspect, std::size_t bucket) const;

  // The keys for which revoke_unfounded() may have something to do. The caller removes them.
  std::set<std::string>& unchecked() { return state_.unchecked; }

 private:
  struct Item {
    std::array<std::uint64_t, 2> hashes = {};  // By Aspect.
    std::int64_t revoked_ms = 0;
  };
  struct Update {
    Position position;
    Item item = {};  // Its hashes are 0 for an absent entry.
    std::set<std::string> authorities = {};
  };
  struct State {
    std::map<Position, Item> items;
    std::array<Sums, 2> sums = {};
    std::set<std::pair<std::int64_t, std::string>> recent;
    std::map<std::string, std::set<std::string>> dependents;  // By the key of their authority.
    std::set<std::string> unchecked;

    std::uint64_t revocations_of(const std::string& key) const;
    void apply(const Update& update);
  };

  static Result<std::vector<Update>> read_updates(catalog::Snapshot& view, const std::vector<std::string>& keys);
  io::Task<Result<void>> reload();

  catalog::Catalog& catalog_;
  jobs::FeedConsumer feed_;
  State state_;
};

}  // namespace hansa::sites
