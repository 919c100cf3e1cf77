// EtcdState is the content of a simulated etcd as a copyable value: the current keys and their event history. Time,
// faults and clients are handled by EtcdModel.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "store/meta/etcd/channel.h"

namespace hansa::sim {

struct EtcdState {
  std::map<std::string, meta::KeyValue> keys;
  std::vector<meta::etcd::Event> events;  // In revision order, except those removed by compact().
  meta::Revision revision = 1;
  meta::Revision compacted = 0;  // Earlier revisions cannot be read.
  std::uint64_t cluster = 7;     // The cluster id.

  // Record a change at revision `at`. The caller then sets `revision` to `at`.
  void put(const std::string& key, const std::string& value, meta::Revision at);
  bool remove(const std::string& key, meta::Revision at);  // Returns false if the key is absent.

  bool holds(const meta::etcd::TxnCompare& compare) const;
  // Evaluates the request at revision `at`, which must not exceed `revision`. The reply has no header.
  meta::etcd::RangeReply range(const meta::etcd::RangeRequest& request, meta::Revision at) const;
  // Returns the events in [key, end) with mod >= from.
  std::vector<meta::etcd::Event> since(meta::Revision from, std::string_view key, std::string_view end) const;

  // Drops the history before that revision, except each existing key's last event. Does nothing if it is already
  // compacted.
  void compact(meta::Revision before);
  // Discards everything after revision `to`. REQUIRES: to >= compacted.
  void rewind(meta::Revision to);

 private:
  // Returns the keys in [key, end) at revision `at`, or only `key` if `end` is empty.
  std::map<std::string, meta::KeyValue> replay(meta::Revision at, std::string_view key, std::string_view end) const;
};

}  // namespace hansa::sim
