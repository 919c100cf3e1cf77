// Writes the changes that only a member's view has into the etcd of a recovery. The view can follow any voter, so it
// may be ahead of the member's own etcd.
//
// Revisions have a meaning in the catalog. For example, a tag is visible only if it is not older than its manifest, and
// a watermark covers the records up to a revision. The records are therefore written in the order of their revisions in
// the view, and none gets a lower revision than it has there.
//
// Thread safety: nothing else may write to the view or to etcd during the call.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "store/meta/etcd/channel.h"
#include "store/meta/store.h"

namespace hansa::managed_etcd {

using ViewReader = std::function<Result<std::unique_ptr<meta::Snapshot>>()>;
using ProgressLines = std::function<void(const std::string& line)>;

// Makes the records under `prefix` equal to those of the view, apart from leased keys and `head`. Returns the number of
// records that differed. Fails with the errors of the view and of Channel, and then leaves etcd in no usable state.
io::Task<Result<std::size_t>> carry_over_view(ViewReader view, meta::etcd::Channel& etcd, std::string prefix,
                                              ProgressLines progress);

// Deletes `keys`, which are given without `prefix`, in as many commits as they need.
io::Task<Result<void>> delete_records(meta::etcd::Channel& etcd, std::string prefix, std::vector<std::string> keys);

}  // namespace hansa::managed_etcd
