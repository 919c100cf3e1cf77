#include "extensions/trust/service.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/io/rate_limiter.h"
#include "base/io/semaphore.h"
#include "base/io/wait.h"
#include "base/mutex.h"
#include "extensions/trust/attachments.h"
#include "extensions/trust/evidence_reader.h"
#include "extensions/trust/judge.h"
#include "extensions/trust/keyless.h"
#include "extensions/trust/records.h"
#include "net/cloud/timestamp.h"
#include "store/meta/replica/feed_thread.h"

namespace hansa::trust {
namespace {

// SearchCursor goes through all signatures of an image from the oldest on, in as many requests as needed. Whatever is
// attached later lies ahead of it, so nothing needs a second look. Private to this module.
//
// Thread safety: it is a value. The methods follow the rules of catalog::Snapshot.

class SearchCursor {
 public:
  struct Place {
    bool at_end = false;
    std::optional<Attachment> attachment = std::nullopt;  // Unset for a referrer that is not a signature.
  };
  // Returns the next slice to examine. That is the same until advance() is called, unless it is deleted.
  Result<Place> peek(catalog::Snapshot& view, const oci::RepositoryName& repository, const oci::Digest& subject);
  // Moves past what peek() has returned. `has_more` says that its manifest has a further slice.
  void advance(bool has_more);

 private:
  // The tag and the referrers take turns, so that neither can keep the search from the other.
  bool at_tag_ = true;
  std::optional<oci::Digest> tagged_;
  std::optional<std::size_t> tagged_slice_;  // Unset after the last one.
  std::optional<catalog::Reachability::Arrival> passed_;
  catalog::Reachability::Arrival referrer_;
  std::size_t referrer_slice_ = 0;
};

Result<SearchCursor::Place> SearchCursor::peek(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                               const oci::Digest& subject) {
  HANSA_TRY(auto tagged, tagged_attachment(view, repository, subject));
  if (tagged && tagged->digest != tagged_) {
    tagged_ = tagged->digest;
    tagged_slice_ = 0;
  }
  HANSA_TRY(const auto next, catalog::Reachability(view).referrers_of(repository, subject, passed_, 1,
                                                                      catalog::Reachability::Order::oldest_first));
  at_tag_ = tagged && tagged_slice_ && (at_tag_ || next.empty());
  if (at_tag_) {
    tagged->slice = tagged_slice_;
    return Place{.attachment = tagged};
  }
  if (next.empty()) return Place{.at_end = true};
  if (next.front().digest != referrer_.digest) referrer_slice_ = 0;
  referrer_ = next.front();
  HANSA_TRY(auto attachment, referrer_attachment(view, repository, referrer_.digest));
  // The other formats have a single layer.
  if (attachment && attachment->format == Format::simple_signing) attachment->slice = referrer_slice_;
  return Place{.attachment = attachment};
}

void SearchCursor::advance(bool has_more) {
  if (at_tag_) {
    tagged_slice_ = has_more ? std::optional(*tagged_slice_ + 1) : std::nullopt;
  } else {
    referrer_slice_ = has_more ? referrer_slice_ + 1 : 0;
    if (!has_more) passed_ = referrer_;
  }
  at_tag_ = !at_tag_;
}

using SharedRing = std::shared_ptr<const KeyRing>;
using SharedExamined = std::shared_ptr<const Examined>;

// Keeps a KeyRing in step with the view.
class CurrentRing {
 public:
  CurrentRing(catalog::Catalog& catalog, meta::FeedThread& worker) : catalog_(catalog), worker_(worker) {}

  // Returns the keys of the view as it is now or later.
  io::Task<Result<SharedRing>> get() {
    HANSA_CO_TRY(SharedRing ring, unchanged());
    if (ring) co_return ring;
    auto work = [this] { return load(); };
    co_return co_await worker_.run(std::move(work));
  }

 private:
  Result<SharedRing> unchanged() {  // Returns null if the keys have changed.
    HANSA_TRY(const std::string version, catalog_.read(read_keys_version));
    const MutexLock lock(mutex_);
    return version == version_ ? ring_ : nullptr;
  }

  // Only the worker calls this, so each ring descends from the one before it and serial numbers are never reused.
  Result<SharedRing> load() {
    return catalog_.read([&](catalog::Snapshot& view) -> Result<SharedRing> {
      HANSA_TRY(std::string version, read_keys_version(view));
      SharedRing previous;
      {
        const MutexLock lock(mutex_);
        if (version == version_) return ring_;
        previous = ring_;
      }
      HANSA_TRY(auto keys, read_keys(view));
      std::erase_if(keys, [](const Key& key) { return key.suspended; });
      auto ring = std::make_shared<const KeyRing>(keys, *previous);
      const MutexLock lock(mutex_);
      version_ = std::move(version);
      ring_ = std::move(ring);
      return ring_;
    });
  }

  catalog::Catalog& catalog_;
  meta::FeedThread& worker_;
  Mutex mutex_;
  std::string version_ HANSA_GUARDED_BY(mutex_);
  SharedRing ring_ HANSA_GUARDED_BY(mutex_) = std::make_shared<const KeyRing>();
};

// What the examinations of one image share.
struct Inquiry {
  oci::RepositoryName repository;
  Attachments attachments;
  SharedRing ring;
  io::BootTime started;
  std::vector<std::string> keys;  // See Verdict::find_trusted().

  std::string search_key() const {
    std::string key = repository.text() + ' ' + attachments.subject.digest.text();
    for (const std::string& one : keys) key += '\n' + one;
    return key;
  }

  // Names everything on which the evidence depends.
  std::string cache_key(const Attachment& attachment) const {
    const oci::Descriptor& subject = attachments.subject;
    return fmt::format("{} {} {}{}{}{}", repository.text(), attachment.slice ? *attachment.slice + 1 : 0,
                       std::to_underlying(attachment.format), subject.media_type, as_text(subject.digest.hash()),
                       as_text(attachment.digest.hash()));
  }
};

// How far the search for an accepted signature among all those of one image has come.
struct SearchProgress {
  std::weak_ptr<const KeyRing> ring;  // With which it began.
  SearchCursor cursor = {};
  bool found = false;    // The cursor is at such a signature.
  bool skipped = false;  // It has passed a signature that could not be verified.
  std::optional<io::BootTime> ended = std::nullopt;
};

SignatureVerdict unfinished_search() {
  return {.status = Status::pending,
          .reason =
              fmt::format("more than {} are attached, and not all have been verified yet; try again", max_signatures)};
}

bool all_settled(const Examined& examined, const KeyRing& ring) {
  for (std::size_t i = 0; i < examined.evidence.size(); ++i) {
    if (!is_settled(examined.evidence[i], examined.matches[i], ring)) return false;
  }
  return true;
}

// Such a finding must not be remembered, because the content may be pushed later.
bool lacks_content(const Examined& examined) {
  return std::ranges::any_of(examined.evidence, [](const Evidence& evidence) {
    const auto* flaw = std::get_if<Error>(&evidence.claim);
    return flaw != nullptr && flaw->code == ErrorCode::not_found;
  });
}

SignatureVerdict unexamined(const Attachment& attachment, Status status) {
  const Tool tool = tool_of(attachment.format);
  return {.tool = tool,
          .digest = attachment.digest.text(),
          .status = status,
          .reason = status == Status::disabled
                        ? "the registry does not verify signatures of " + std::string(to_string(tool))
                        : "it could not be verified yet; if that lasts, the log says why"};
}

class CachingVerifier final : public Service {
 public:
  CachingVerifier(Ports ports, Settings settings, bool own_thread)
      : ports_(ports), settings_(settings), worker_(own_thread) {}

  io::Task<Result<Verdict>> verify(oci::RepositoryName repository, oci::Digest digest) override {
    return inquire(std::move(repository), digest, {}, true);
  }

  io::Task<Result<Verdict>> find_signature(oci::RepositoryName repository, oci::Digest digest,
                                           std::vector<std::string> keys) override {
    return inquire(std::move(repository), digest, std::move(keys), false);
  }

  Statistics statistics() const override {
    return {.examined = examined_, .pending = pending_, .cache_bytes = cache_.bytes()};
  }

 private:
  io::Task<Result<Verdict>> inquire(oci::RepositoryName repository, oci::Digest digest, std::vector<std::string> keys,
                                    bool lists_all) {
    HANSA_CO_TRY(Attachments attachments, attachments_of(repository, digest));
    Verdict verdict{.signatures = {}, .truncated = attachments.truncated};
    if (attachments.list.empty() && !attachments.truncated) co_return verdict;
    HANSA_CO_TRY(SharedRing ring, co_await ring_.get());
    const Inquiry inquiry{std::move(repository), std::move(attachments), std::move(ring), ports_.catalog.boot_time(),
                          std::move(keys)};
    // Once an older signature is known, a pull spends no time on what is attached later.
    if (const auto known = searches_.find(inquiry.search_key()); known && known->found && !lists_all) {
      HANSA_CO_TRY(const auto older, co_await search(inquiry));
      if (older && older->status == Status::trusted) co_return Verdict{.signatures = {*older}, .truncated = true};
    }
    for (const Attachment& attachment : inquiry.attachments.list) {
      if (verdict.signatures.size() >= max_signatures ||
          (!lists_all && verdict.find_trusted(inquiry.keys) != nullptr)) {
        verdict.truncated = true;
        break;
      }
      HANSA_CO_RETURN_IF_ERROR(co_await add_signatures(inquiry, attachment, verdict));
    }
    const bool has_unseen = verdict.truncated || (verdict.is_pending() && verdict.signatures.size() > 1);
    if (has_unseen && verdict.find_trusted(inquiry.keys) == nullptr) {
      HANSA_CO_TRY(const auto older, co_await search(inquiry));
      if (older && (older->status == Status::trusted || !verdict.is_pending())) {
        verdict.signatures.insert(verdict.signatures.begin(), *older);
        verdict.signatures.resize(std::min(verdict.signatures.size(), max_signatures));
      }
    }
    if (verdict.is_pending()) ++pending_;
    co_return verdict;
  }

  // Returns an accepted signature, a pending one if the time is up, or nullopt if the image has none.
  io::Task<Result<std::optional<SignatureVerdict>>> search(Inquiry inquiry) {
    const std::string key = inquiry.search_key();
    const auto known = searches_.find(key);
    SearchProgress progress = known ? *known : SearchProgress{inquiry.ring};
    const auto save = [&] { searches_.put(key, std::make_shared<const SearchProgress>(progress), 1); };
    for (const io::BootTime began = ports_.catalog.boot_time(); ports_.catalog.boot_time() - began < max_search_time;) {
      inquiry.started = ports_.catalog.boot_time();  // Each slice has the whole time, or a slow one would never end.
      HANSA_CO_TRY(const SearchCursor::Place place, peek(inquiry, progress.cursor));
      Verdict slice;
      if (place.attachment) HANSA_CO_RETURN_IF_ERROR(co_await add_signatures(inquiry, *place.attachment, slice));
      const SignatureVerdict* const accepted = slice.find_trusted(inquiry.keys);
      progress.found = accepted != nullptr;
      if (!place.at_end) {
        progress.skipped = progress.skipped || slice.is_pending();
        if (accepted == nullptr) progress.cursor.advance(slice.truncated);
        save();
        if (accepted != nullptr) co_return std::optional(*accepted);
        co_await io::yield();
        continue;
      }
      if (!progress.ended) progress.ended = inquiry.started;
      const bool skipped = progress.skipped;
      const bool is_final = !skipped && progress.ring.lock() == inquiry.ring &&
                            inquiry.started - *progress.ended < failed_search_lifetime;
      if (!is_final) progress = {inquiry.ring};
      save();
      if (is_final) co_return std::optional<SignatureVerdict>();
      if (skipped) break;
    }
    co_return std::optional(unfinished_search());
  }

  Result<SearchCursor::Place> peek(const Inquiry& inquiry, SearchCursor& cursor) {
    return ports_.catalog.read([&](catalog::Snapshot& view) {
      return cursor.peek(view, inquiry.repository, inquiry.attachments.subject.digest);
    });
  }

  Result<Attachments> attachments_of(const oci::RepositoryName& repository, const oci::Digest& digest) {
    return ports_.catalog.read(find_attachments, repository, digest);
  }

  io::Task<Result<void>> add_signatures(const Inquiry& inquiry, const Attachment& attachment, Verdict& verdict) {
    if (!(tool_of(attachment.format) == Tool::cosign ? settings_.cosign : settings_.notation)) {
      verdict.signatures.push_back(unexamined(attachment, Status::disabled));
      co_return {};
    }
    HANSA_CO_TRY(const SharedExamined examined, co_await examine_in_time(inquiry, attachment));
    if (!examined) {
      verdict.signatures.push_back(unexamined(attachment, Status::pending));
      co_return {};
    }
    const std::int64_t now = cloud::unix_seconds(ports_.catalog.wall_time());
    std::size_t i = 0;
    for (; i < examined->evidence.size() && verdict.signatures.size() < max_signatures; ++i) {
      verdict.signatures.push_back(
          judge(examined->evidence[i], examined->matches[i], *inquiry.ring, now, settings_.skip_revocation_check));
      verdict.signatures.back().digest = attachment.digest.text();
    }
    verdict.truncated = verdict.truncated || examined->truncated || i < examined->evidence.size();
    co_return {};
  }

  // Returns null if the attachment cannot be examined now. Fails only if the caller is cancelled.
  io::Task<Result<SharedExamined>> examine_in_time(const Inquiry& inquiry, const Attachment& attachment) {
    const std::string key = inquiry.cache_key(attachment);
    if (SharedExamined known = cache_.find(key); known && all_settled(*known, *inquiry.ring)) co_return known;
    const io::Duration left = max_verification_time - (ports_.catalog.boot_time() - inquiry.started);
    if (left <= io::Duration::zero()) co_return SharedExamined();
    auto examined = co_await io::with_deadline(left, examine(inquiry, attachment, key));
    if (examined || examined.error().code == ErrorCode::cancelled) co_return examined;
    log_failure(inquiry.repository, attachment.digest, examined.error());
    co_return SharedExamined();
  }

  io::Task<Result<SharedExamined>> examine(const Inquiry& inquiry, const Attachment& attachment, std::string key) {
    HANSA_CO_TRY(const auto permit, co_await permits_.take(max_verification_time));
    Examined examined;
    if (const SharedExamined known = cache_.find(key)) {
      examined = *known;
    } else {
      HANSA_CO_TRY(examined, co_await reader_.read(inquiry.repository, attachment, inquiry.attachments.subject));
      examined.matches.resize(examined.evidence.size());
      ++examined_;
    }
    // Each signature is a step of its own, so that other images get their turn. What is done is kept.
    const io::TaskContext& context = co_await io::current_context();
    Result<void> verified;
    for (std::size_t i = 0; i < examined.evidence.size() && !context.cancelled(); ++i) {
      if (is_settled(examined.evidence[i], examined.matches[i], *inquiry.ring)) continue;
      auto match = [&] { return update_match(examined.evidence[i], examined.matches[i], *inquiry.ring); };
      examined.matches[i] = co_await worker_.run(std::move(match));
      if (const auto* signer = unverified_signer(examined.evidence[i], examined.matches[i], *inquiry.ring);
          signer && verified) {
        verified = co_await find_root(attachment, *signer, *inquiry.ring, examined.matches[i]);
      }
    }
    const auto shared = std::make_shared<const Examined>(std::move(examined));
    if (!lacks_content(*shared)) cache_.put(std::move(key), shared);
    HANSA_CO_RETURN_IF_ERROR(verified);
    if (!all_settled(*shared, *inquiry.ring)) co_return make_error(ErrorCode::cancelled, "verification was cancelled");
    co_return shared;
  }

  io::Task<Result<void>> find_root(const Attachment& attachment, const CertifiedSigner& signer, const KeyRing& ring,
                                   Match& match) {
    Result<void> all_tried;  // A root that cosign cannot read must not hide the others.
    for (const auto& [id, root] : ring.keys(Store::sigstore_root)) {
      if (root.serial <= match.tried_roots) continue;
      if (ports_.keyless == nullptr) co_return make_error(ErrorCode::unsupported, "this node cannot run cosign");
      const auto accepted = co_await ports_.keyless->verify(attachment.digest, signer, root.pem);
      if (!accepted && accepted.error().code != ErrorCode::unavailable) co_return accepted.error();
      if (!accepted) all_tried = accepted.error();
      if (!accepted.value_or(false)) continue;
      match.root_id = id;
      co_return {};
    }
    if (all_tried) match.tried_roots = ring.last_serial();
    co_return all_tried;
  }

  void log_failure(const oci::RepositoryName& repository, const oci::Digest& digest, const Error& error) {
    const MutexLock lock(mutex_);
    if (const auto count = failures_.count(ports_.catalog.boot_time())) {
      ports_.log.warn(
          "failed to read or verify a signature; it counts as not verified",
          {{"repository", repository.text()}, {"digest", digest.text()}, {"error", error.message}, {"count", *count}});
    }
  }

  const Ports ports_;
  const Settings settings_;
  meta::FeedThread worker_;
  CurrentRing ring_{ports_.catalog, worker_};
  EvidenceReader reader_{ports_.catalog, ports_.plane, worker_};
  EvidenceCache cache_{max_cache_bytes};
  LruCache<std::string, const SearchProgress> searches_{{.weight = max_remembered_searches}};
  io::Semaphore permits_{"signature verifications", max_concurrent_examinations};
  std::atomic<std::uint64_t> examined_ = 0;
  std::atomic<std::uint64_t> pending_ = 0;
  Mutex mutex_;
  io::LogRateLimiter failures_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace

std::unique_ptr<Service> make_service(Ports ports, Settings settings, bool own_thread) {
  return std::make_unique<CachingVerifier>(ports, settings, own_thread);
}

}  // namespace hansa::trust
