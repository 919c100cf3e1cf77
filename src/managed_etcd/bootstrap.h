// Founding a cluster on this machine: its first voter, and the records of the single node that it was before.
#pragma once

#include <cstdint>
#include <string>

#include "base/log.h"
#include "io/task.h"
#include "meta/etcd/channel.h"
#include "meta/store.h"

namespace hansa::managed_etcd {

inline constexpr std::size_t ranked_tags = 1000;  // the newest of each repository

// Copies every record of `from`, which nobody changes meanwhile, below `prefix` of an empty etcd: tags last, so that a
// manifest is never younger than they are, and in the order of their pushes, the newest ranked_tags of a repository
// each in a revision of its own: retention goes by it. What only an older manifest of the same digest showed stays
// behind, and so do leased keys and head; the slow clock begins anew, since its marks are revisions of the old store
// (everything looks young, which is safe). Each batch puts head. exists: there are records below the prefix already.
// Returns how many were copied.
io::Task<Result<std::uint64_t>> copy_records(meta::MetadataStore& from, meta::etcd::Channel& to, std::string prefix);

}  // namespace hansa::managed_etcd
