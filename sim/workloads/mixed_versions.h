// MixedVersions simulates a rolling upgrade by wrapping the members' etcd channels. A "newer" member adds an unknown
// field to every record that it writes. When an older member updates such a record in place, MixedVersions checks that
// the field is preserved (P12; see catalog/records/records.h).
//
//   MixedVersions versions(etcd.state());
//   node ports: .channels = versions.channels(etcd.channels("node-1/1"), newer);
//   versions.dropped();  // must be empty at the end
//
// The object must outlive its channels, and `state` must outlive the object. Use it only from the world's thread.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "sim/ports/etcd_state.h"
#include "store/meta/etcd/channel.h"

namespace hansa::sim {

inline constexpr std::string_view etcd_prefix = "hansa/";  // The prefix of all Hansa keys.

class MixedVersions {
 public:
  explicit MixedVersions(const EtcdState& state) : state_(state) {}

  // Wraps the channels of one run of a member.
  meta::etcd::ChannelFactory channels(meta::etcd::ChannelFactory base, bool newer);

  // Returns the keys from whose records an older member dropped the newer version's field.
  const std::set<std::string>& dropped() const { return dropped_; }
  std::uint64_t kept() const { return kept_; }  // Counts the checked updates that preserved it.

 private:
  class VersionedChannel;

  static void add_field(meta::etcd::TxnRequest& request);
  void check_fields_preserved(const meta::etcd::TxnRequest& request);

  const EtcdState& state_;
  std::set<std::string> dropped_;
  std::uint64_t kept_ = 0;
};

}  // namespace hansa::sim
