// Records that are read far more often than they change, as they were last decoded: every plan needs the tick and the
// layout, and any member's sign of life makes all look at all members again. The key is the stored text, so nothing
// can be out of date. Thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "catalog/records/member_records.h"
#include "catalog/records/records.h"
#include "base/mutex.h"

namespace hansa::catalog {

// Of texts of one kind of record; a longer one is kept alone. The records of some sixty members fit.
inline constexpr std::size_t max_cached_text_bytes = 16 * 1024;

template <class Record, Result<Record> (*Decode)(std::string_view)>
class DecodeCache {
 public:
  // As Decode; a text that was seen lately costs a look-up and a copy.
  Result<Record> operator()(std::string_view text) {
    {
      const MutexLock lock(mutex_);
      if (const auto known = records_.find(text); known != records_.end()) return known->second;
    }
    HANSA_TRY(Record record, Decode(text));
    const MutexLock lock(mutex_);
    // Most of what has gathered by then was replaced long ago.
    if (bytes_ + text.size() > max_cached_text_bytes) {
      records_.clear();
      bytes_ = 0;
    }
    if (records_.emplace(text, record).second) bytes_ += text.size();
    return record;
  }

 private:
  Mutex mutex_;
  std::map<std::string, Record, std::less<>> records_;
  std::size_t bytes_ = 0;  // of their keys
};

struct DecodeCaches {
  DecodeCache<TickRecord, decode_tick> tick;
  DecodeCache<ClusterLayout, decode_layout> layout;
  DecodeCache<NodeRecord, decode_node> node;
  DecodeCache<AliveRecord, decode_alive> alive;
  DecodeCache<ReplicationWatermark, decode_holds> holds;
};

}  // namespace hansa::catalog
