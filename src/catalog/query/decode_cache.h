// Caches decoded records that are read far more often than they change. Every plan needs the tick and the layout, and
// every liveness update makes each node read all member records again. The cache key is the stored text, so an entry
// cannot be stale.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "catalog/records/member_records.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

// Limit per record type, enough for about sixty members. A longer text is cached on its own.
inline constexpr std::size_t max_cached_text_bytes = 16 * 1024;

template <class Record, Result<Record> (*Decode)(std::string_view)>
class DecodeCache {
 public:
  // Returns Decode(text). A cache hit costs one lookup and one copy.
  Result<Record> operator()(std::string_view text) {
    {
      const MutexLock lock(mutex_);
      if (const auto known = records_.find(text); known != records_.end()) return known->second;
    }
    HANSA_TRY(Record record, Decode(text));
    const MutexLock lock(mutex_);
    // By the time the cache is full, most entries belong to overwritten records.
    if (bytes_ + text.size() > max_cached_text_bytes) {
      records_.clear();
      bytes_ = 0;
    }
    if (records_.emplace(text, record).second) bytes_ += text.size();
    return record;
  }

 private:
  Mutex mutex_;
  std::map<std::string, Record, std::less<>> records_ HANSA_GUARDED_BY(mutex_);
  std::size_t bytes_ HANSA_GUARDED_BY(mutex_) = 0;  // Total size of the keys.
};

struct DecodeCaches {
  DecodeCache<TickRecord, decode<TickRecord>> tick;
  DecodeCache<ClusterLayout, decode<ClusterLayout>> layout;
  DecodeCache<NodeRecord, decode<NodeRecord>> node;
  DecodeCache<AliveRecord, decode<AliveRecord>> alive;
  DecodeCache<ReplicationWatermark, decode<ReplicationWatermark>> watermark;
};

}  // namespace hansa::catalog
