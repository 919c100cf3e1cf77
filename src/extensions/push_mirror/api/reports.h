// What push mirrors report. Each answer includes every change that was acknowledged before the call, or is an error.
//
// Thread safety: may be called on any executor. The arguments must outlive the tasks.
#pragma once

#include <chrono>
#include <string>

#include "extensions/push_mirror/api/answers.h"
#include "extensions/push_mirror/mirrors.h"

namespace hansa::push_mirror {

inline constexpr std::size_t items_per_comparison = 200;  // Each costs a request for every blob.
// Each page of a comparison lists the repository at both sites, since a target need not honour `last`. The pages of a
// large repository are therefore larger, up to this number of them, but none compares for much longer than the time.
inline constexpr std::size_t pages_per_comparison = 16;
inline constexpr io::Duration comparison_page_time = std::chrono::seconds(20);

// Returns the counts, the lag and the problems of every rule. For a namespace, they are only those of its items, and
// the addresses of the target and the node are omitted.
io::Task<Result<answers::PushMirrorList>> report_status(const Mirrors& mirrors, std::string name_space = {});

// Returns for each rule that selects an image whether it has arrived with all its attachments. With `expected`, a tag
// with another value counts as absent. It names no target, no error and no digest, because any reader may ask.
// An image that is recorded as replicated is looked up at the target, and is "unconfirmed" if that fails.
io::Task<Result<answers::ArrivalList>> report_arrival(const Mirrors& mirrors, ItemId image, ItemValue expected);

// Returns the repositories that the rule selects at either site, by their names here.
io::Task<Result<answers::PushMirrorComparison>> report_repositories(const Rule& rule);
// Asks the target for the items of a repository that follow `after`, and returns those that differ. It ignores the
// records, and writes nothing to the target.
io::Task<Result<answers::PushMirrorComparison>> report_differences(const Rule& rule, oci::RepositoryName repository,
                                                                   std::string after);

}  // namespace hansa::push_mirror
