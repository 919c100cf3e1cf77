#include "extensions/cache/node/suspect_stores.h"

#include <ranges>
#include <utility>

#include "base/io/problems.h"
#include "base/io/wait.h"
#include "extensions/cache/protocol.h"

namespace hansa::cache {
namespace {

constexpr std::size_t max_blobs_with_suspects = 1024;
constexpr io::Duration blame_timeout = std::chrono::seconds(5);
constexpr problems::Type wrong_bytes_problem = problems::named("upstream_failing");

}  // namespace

SuspectStores::Record* SuspectStores::find(const oci::Digest& digest) {
  Record* const found = records_.use(digest);
  return found != nullptr && clock_.monotonic() - found->at < suspect_store_memory ? found : nullptr;
}

std::vector<Server> SuspectStores::of(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  const Record* const found = find(digest);
  return found == nullptr ? std::vector<Server>() : found->servers;
}

std::size_t SuspectStores::record(const oci::Digest& digest, const std::vector<StoreSender>& senders) {
  const MutexLock guard(mutex_);
  const Record* const earlier = find(digest);
  Record next = earlier == nullptr ? Record() : *earlier;
  // A sender that has broken off is more suspect than the one that has sent the rest.
  for (const StoreSender& sender : senders | std::views::reverse) {
    std::erase(next.servers, sender.server);
    next.servers.push_back(sender.server);
  }
  next.at = clock_.monotonic();
  const std::size_t mismatches = ++next.mismatches;
  records_.put(digest, std::move(next), 0);
  if (records_.size() > max_blobs_with_suspects) records_.take_oldest();
  return mismatches;
}

io::Task<void> SuspectStores::blame(oci::Digest digest, std::string grant, std::vector<StoreSender> senders) {
  if (senders.empty()) co_return;
  if (record(digest, senders) >= mismatches_for_problem) {
    problems::note_failure(log_, {.type = wrong_bytes_problem,
                                  .instance = digest.text(),
                                  .text = "keeps receiving wrong bytes of a blob from " + senders.front().server.url() +
                                          "; run `hansa scrub` on the store nodes, and check the proxies before them",
                                  .min_duration = io::Duration::zero(),
                                  .lifetime = suspect_store_memory});
  }
  for (const StoreSender& sender : senders) {
    log_.warn("received blob data from a store node that does not match the digest",
              {{"url", sender.server.url()}, {"node", sender.id}, {"digest", digest.text()}});
    http::ClientRequest request;
    request.method = http::Method::post;
    request.target = check_path;
    request.idempotent = true;
    request.headers.add(std::string(grant_header), grant);
    if (!sender.id.empty()) request.headers.add(std::string(sender_header), sender.id);
    // An older store node answers 404. Like one that does not answer, it is only asked last.
    [[maybe_unused]] const auto answer =
        co_await io::with_deadline(blame_timeout, stores_.send_to(sender.server, std::move(request)));
  }
}

void SuspectStores::note_stored(const oci::Digest& digest) {
  {
    const MutexLock guard(mutex_);
    Record* const found = find(digest);
    if (found == nullptr) return;
    found->mismatches = 0;
  }
  problems::note_success(log_, wrong_bytes_problem, digest.text());
}

}  // namespace hansa::cache
