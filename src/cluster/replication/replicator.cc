#include "cluster/replication/replicator.h"

#include <algorithm>

#include "base/mutant.h"
#include "io/wait.h"

namespace hansa::cluster {

namespace {

constexpr io::Duration round_interval = std::chrono::milliseconds(200);
constexpr io::Duration full_disk_pause = std::chrono::seconds(10);  // each try would fetch until the disk is full
constexpr io::Duration outage_pause = std::chrono::seconds(1);
constexpr io::Duration unloaded_patience = std::chrono::minutes(1);
constexpr std::size_t outage_failures = 50;  // in a row: nobody gives anything, not one blob
constexpr std::size_t scan_page = 200;       // rows in one transaction (trap T7)

bool is_news(catalog::KeyKind kind) {
  using enum catalog::KeyKind;
  return kind == repo || kind == manifest || kind == tag || kind == link || kind == tombstone;
}

bool names(catalog::KeyKind kind) {
  return kind == catalog::KeyKind::manifest || kind == catalog::KeyKind::link || kind == catalog::KeyKind::tombstone;
}

Error not_yet(std::string why) {
  return make_error(ErrorCode::unavailable, std::move(why));
}

Missing::Blob blob_of(catalog::Snapshot& view, const oci::Digest& digest) {
  return {.digest = digest, .since = view.since_of(digest).value_or(0), .size = view.size_of(digest).value_or(0)};
}

// The digests that a record names.
struct Names {
  std::vector<oci::Digest> digests;
  bool more_in_body = false;  // the references are too many for the record
};

Result<Names> named_by(std::string_view key, std::string_view value) {
  const catalog::KeyParts parts = catalog::split_key(key);
  HANSA_TRY(oci::Digest own, oci::Digest::parse(parts.rest));
  Names names;
  if (parts.kind == catalog::KeyKind::link) {
    HANSA_TRY(const auto link, catalog::decode_link(value));
    if (!link.gone) names.digests.push_back(std::move(own));
    return names;
  }
  names.digests.push_back(std::move(own));
  catalog::ManifestRecord record;
  if (parts.kind == catalog::KeyKind::manifest) {
    HANSA_TRY(record, catalog::decode_manifest(value));
  } else {
    HANSA_TRY(auto tombstone, catalog::decode_tombstone(value));
    record = std::move(tombstone.was);
  }
  names.more_in_body = record.details_in_body;
  for (const catalog::ReferenceItem& item : record.references) {
    if (item.kind != catalog::ReferenceKind::foreign) names.digests.push_back(item.descriptor.digest);
  }
  return names;
}

}  // namespace

void Replicator::run(io::TaskScope& scope) {
  scope_ = &scope;
  scope.spawn("holds", loop());
}

void Replicator::note_lost(const oci::Digest& digest) {
  if (mutant(Mutant::corruption_keeps_watermark)) return;
  const MutexLock lock(mutex_);
  lost_.push_back(digest);
}

void Replicator::note_absent(const oci::Digest& digest) {
  const MutexLock lock(mutex_);
  // One that is filled knows what it lacks.
  if (progress_.scanned && progress_.owed == 0) absent_.push_back(digest);
}

ReplicationProgress Replicator::progress() const {
  const MutexLock lock(mutex_);
  return progress_;
}

void Replicator::show_progress() {
  pace_.note(ports_.clock.monotonic(), filled_bytes_);
  const MutexLock lock(mutex_);
  progress_.scanned = scanned_;
  progress_.owed = missing_.owed();
  progress_.but = missing_.left_out_count();
  progress_.bytes = missing_.bytes();
  progress_.filled = filled_;
  progress_.filled_bytes = filled_bytes_;
  progress_.left = scanned_ ? pace_.left(missing_.bytes()) : std::nullopt;
}

io::Task<void> Replicator::loop() {
  while (true) {
    auto done = co_await round();
    if (!done && done.error().code == ErrorCode::cancelled) co_return;
    if (!done) ports_.log.warn("the mark of this disk does not move", {{"error", done.error().message}});
    start_fills();
    show_progress();
    auto slept = co_await io::sleep_for(done ? round_interval : publish_interval);
    if (!slept) co_return;
  }
}

io::Task<Result<void>> Replicator::round() {
  if (!subscription_ || must_recall()) HANSA_CO_CHECK(follow());
  const bool believed = !ports_.believed || ports_.believed();  // before what the check found is taken
  take_lost();
  if (urgent_) HANSA_CO_CHECK(co_await publish(believed));
  if (!scanned_) HANSA_CO_CHECK(co_await scan());
  HANSA_CO_CHECK(co_await take_feed());
  HANSA_CO_CHECK(co_await take_unread());
  HANSA_CO_CHECK(co_await take_absent());
  co_return co_await publish(believed);
}

io::Task<Result<void>> Replicator::take_absent() {
  std::vector<oci::Digest> absent;
  {
    const MutexLock lock(mutex_);
    absent.swap(absent_);
  }
  for (oci::Digest& digest : absent) HANSA_CO_CHECK(co_await want(std::move(digest), taken_));
  co_return Result<void>{};
}

// The next round does.
void Replicator::look_anew() {
  scanned_ = false;
  scan_again_ = true;
}

void Replicator::take_lost() {
  std::vector<oci::Digest> lost;
  {
    const MutexLock lock(mutex_);
    lost.swap(lost_);
  }
  if (lost.empty()) return;
  auto view = ports_.catalog.snapshot();
  for (const oci::Digest& digest : lost) {
    // While the catalog cannot be asked it counts as named before everything, and the mark names it nonetheless.
    missing_.lose(view ? blob_of(*view, digest) : Missing::Blob{.digest = digest}, ports_.clock.monotonic());
    urgent_ = true;
  }
}

// While a scan runs, which takes minutes where there are many blobs: what is lost is said, what is pushed is taken from
// the feed, and what is missing is fetched, as between two rounds.
io::Task<Result<void>> Replicator::keep_up() {
  if (ports_.clock.monotonic() < keep_up_from_) co_return Result<void>{};
  if (must_recall()) co_return not_yet("the metadata store went back in time; everything is looked at anew");
  take_lost();
  Result<void> said;
  if (urgent_) said = co_await publish(false);
  if (!said && said.error().code == ErrorCode::cancelled) co_return said;
  // The scan goes on all the same: it needs this node's view alone.
  if (!said) ports_.log.warn("the mark of this disk cannot be taken back", {{"error", said.error().message}});
  HANSA_CO_CHECK(co_await take_feed());
  start_fills();
  show_progress();
  keep_up_from_ = ports_.clock.monotonic() + (said ? round_interval : publish_interval);
  co_return Result<void>{};
}

// ---- what is named ----------------------------------------------------------------------------------------------

bool Replicator::must_recall() const {
  const MutexLock lock(mutex_);
  return must_recall_;
}

Result<void> Replicator::follow() {
  subscription_ = nullptr;
  catalog::Revision from = 0;
  {
    HANSA_TRY(auto view, ports_.catalog.snapshot());
    from = view.revision();
    if (must_recall() || from < taken_) HANSA_CHECK(recall(view));
  }
  const auto listener = [this](const meta::ChangeSet& changes) {
    const MutexLock lock(mutex_);
    // Read anew without a word about what went, as after a restore: or it went back in time before our eyes (H2).
    must_recall_ = must_recall_ || changes.more || changes.revision < fed_;
    if (changes.more) {
      overflow_ = true;
      fed_news_ = std::max(fed_news_, changes.revision);
    }
    for (const meta::Change& change : changes.changes) {
      const catalog::KeyKind kind = catalog::split_key(change.now.key).kind;
      if (is_news(kind)) fed_news_ = std::max(fed_news_, changes.revision);
      if (change.deleted || !names(kind)) continue;
      overflow_ = overflow_ || feed_.size() >= max_feed_queue;
      if (!overflow_) feed_.push_back({changes.revision, change.now.key, change.now.value});
    }
    fed_ = std::max(fed_, changes.revision);
  };
  {
    const MutexLock lock(mutex_);
    fed_ = from;
  }
  HANSA_TRY(subscription_, ports_.store.follow(from, listener));
  return {};
}

// At the start, and when the store went back in time (H2): revisions that were known before are of another past, and
// count for nothing. The mark that the store has stands until another takes its place; what it leaves out stays left
// out until that was looked for.
Result<void> Replicator::recall(catalog::Snapshot& view) {
  HANSA_TRY(auto stored, view.holds(ports_.node));
  const auto known = missing_.left_out();  // as lost as before
  {
    const MutexLock lock(mutex_);
    must_recall_ = overflow_ = false;
    feed_.clear();
    fed_news_ = 0;
    lost_.insert(lost_.end(), known.begin(), known.end());
  }
  missing_ = {};
  unread_.clear();
  scanned_ = false;
  taken_ = relevant_ = put_relevant_ = 0;
  put_ = {};
  put_layout_ = put_left_out_ = 0;
  if (!stored || stored->record.disk != ports_.disk) return {};
  put_ = std::move(stored->record);
  put_.extra.clear();  // kept by the planner, as it is then
  for (const oci::Digest& digest : put_.but) missing_.lose(blob_of(view, digest), ports_.clock.monotonic());
  put_left_out_ = missing_.left_out_changes();
  return {};
}

io::Task<Result<void>> Replicator::scan() {
  catalog::Revision began = 0;
  std::string unloaded;
  {
    HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
    HANSA_CO_TRY(const auto some, view.unloaded(1));
    // What such a manifest refers to is not in the view, so that "everything" is not known (H15). One that is lost for
    // good does not keep the rest from being fetched.
    if (!some.empty()) unloaded = "references of " + some.front().digest.text() + " are not loaded";
    began = view.revision();
  }
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (unloaded.empty()) {
    unloaded_since_.reset();
  } else {
    if (!unloaded_since_) unloaded_since_ = now;
    if (now - *unloaded_since_ < unloaded_patience) co_return not_yet(std::move(unloaded));
    unloaded_since_ = now;
  }
  scan_again_ = false;
  std::optional<std::int64_t> after = 0;
  while (after) {
    catalog::NamedPage page;
    {
      HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
      HANSA_CO_TRY(page, view.named(*after, scan_page));
    }
    after = page.next;
    for (const oci::Digest& digest : page.digests) {
      HANSA_CO_CHECK(co_await want(digest, began));
      HANSA_CO_CHECK(co_await keep_up());
    }
    HANSA_CO_CHECK(co_await io::sleep_for(io::Duration::zero()));
  }
  if (!unloaded.empty()) co_return not_yet(std::move(unloaded));
  taken_ = std::max(taken_, began);
  scanned_ = !scan_again_;
  co_return Result<void>{};
}

io::Task<Result<void>> Replicator::take_feed() {
  std::vector<Named> fed;
  catalog::Revision end = 0;
  catalog::Revision news = 0;
  bool overflow = false;
  {
    const MutexLock lock(mutex_);
    overflow = std::exchange(overflow_, false);
    if (overflow) feed_.clear();
    fed.swap(feed_);
    end = fed_;
    news = fed_news_;
  }
  if (overflow) {
    look_anew();
    subscription_ = nullptr;  // followed anew before the next scan
    co_return not_yet("more changed than could be followed; everything is looked at anew");
  }
  for (auto change = fed.begin(); change != fed.end(); ++change) {
    auto taken = co_await take_change(*change);
    if (taken) continue;
    // What was not looked at is looked at in the next round; until then the mark stays before it.
    const MutexLock lock(mutex_);
    feed_.insert(feed_.begin(), std::move_iterator(change), std::move_iterator(fed.end()));
    co_return taken;
  }
  taken_ = std::max(taken_, end);
  relevant_ = std::max(relevant_, news);
  co_return Result<void>{};
}

io::Task<Result<void>> Replicator::take_change(Named change) {
  const auto names = named_by(change.key, change.value);
  if (!names) {
    look_anew();  // the view may know what this record names
    co_return Result<void>{};
  }
  for (const oci::Digest& digest : names->digests) HANSA_CO_CHECK(co_await want(digest, change.revision));
  if (!names->more_in_body) co_return Result<void>{};
  const auto same = [&change](const Named& other) { return other.key == change.key; };
  if (std::ranges::any_of(unread_, same)) co_return Result<void>{};  // put again: the first one holds the mark back
  if (unread_.size() < max_unread) {
    unread_.push_back({.revision = change.revision, .key = std::move(change.key), .value = {}});
  } else {
    look_anew();  // the scan finds what they all refer to, once it is loaded
    unread_.clear();
  }
  co_return Result<void>{};
}

// The view has their references as soon as this node has read their bodies (Upkeep).
io::Task<Result<void>> Replicator::take_unread() {
  for (std::size_t i = 0; i < unread_.size();) {
    const Named record = unread_[i];
    const catalog::KeyParts parts = catalog::split_key(record.key);
    HANSA_CO_TRY(const auto name, oci::RepositoryName::parse(parts.repository));
    HANSA_CO_TRY(const auto holder, oci::Digest::parse(parts.rest));
    std::optional<std::vector<oci::Digest>> references;
    {
      HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
      if (view.revision() >= record.revision) {
        HANSA_CO_TRY(references, view.references(name, holder));
      }
    }
    if (!references) {
      ++i;
      continue;
    }
    for (const oci::Digest& digest : *references) HANSA_CO_CHECK(co_await want(digest, record.revision));
    unread_.erase(unread_.begin() + static_cast<std::ptrdiff_t>(i));
  }
  co_return Result<void>{};
}

// The last revision up to `taken` at which it is known what everything is, and nothing is owed.
catalog::Revision Replicator::covered(catalog::Revision taken) const {
  for (const Named& record : unread_) taken = std::min(taken, record.revision - 1);
  return missing_.covered(taken);
}

// `named`: by a change of that revision, or by it or earlier; the catalog may know better.
io::Task<Result<void>> Replicator::want(oci::Digest digest, catalog::Revision named) {
  auto here = co_await ports_.blobs.stat(digest);
  if (here) co_return Result<void>{};
  // A file that the disk tells nothing of is as good as missing, and keeps no other from being looked at.
  const ErrorCode code = here.error().code;
  if (code != ErrorCode::not_found && code != ErrorCode::io) co_return here.error();
  // All that name it are looked at, which may be every image there is.
  auto look = [this, &digest]() -> Result<Missing::Blob> {
    HANSA_TRY(auto view, ports_.catalog.snapshot());
    HANSA_TRY(const auto first, view.since_of(digest));
    HANSA_TRY(const auto size, view.size_of(digest));
    return Missing::Blob{.digest = digest, .since = first, .size = size};
  };
  HANSA_CO_TRY(Missing::Blob blob, co_await io::blocking(io::Pool::metadata, std::move(look)));
  // Later than what named it first, and a mark between the two would cover it.
  const catalog::Revision since = blob.since == 0 ? named : std::min(blob.since, named);
  blob.since = since;
  const bool left_out = std::ranges::binary_search(put_.but, digest);
  const bool marked = !put_.at.empty() && since <= put_.at.rbegin()->second;
  if (!left_out && !marked) {
    missing_.owe(blob, ports_.clock.monotonic());
    co_return Result<void>{};
  }
  if (!left_out) {
    ports_.log.error("a blob that was here is missing; it is fetched from another member", {{"digest", digest.text()}});
  }
  missing_.lose(blob, ports_.clock.monotonic());
  urgent_ = urgent_ || !left_out;
  co_return Result<void>{};
}

// ---- what is missing --------------------------------------------------------------------------------------------

void Replicator::start_fills() {
  if (!ports_.fetch || ports_.clock.monotonic() < fills_from_) return;
  for (; filling_ < ports_.fills && missing_.has_due(ports_.clock.monotonic()); ++filling_) {
    scope_->spawn("fill", fill_loop());
  }
}

io::Task<void> Replicator::fill_loop() {
  while (ports_.clock.monotonic() >= fills_from_) {
    const auto digest = missing_.next(ports_.clock.monotonic());
    if (!digest) break;
    auto done = co_await fill(*digest);
    if (done) {
      fills_failed_ = 0;
      continue;
    }
    const bool owed = missing_.fail(*digest, ports_.clock.monotonic());
    if (done.error().code == ErrorCode::cancelled) break;
    if (done.error().code == ErrorCode::unavailable && owed && ++fills_failed_ >= outage_failures) {
      fills_failed_ = 0;
      fills_from_ = std::max(fills_from_, ports_.clock.monotonic() + outage_pause);
    }
    if (done.error().code != ErrorCode::out_of_space) continue;
    if (ports_.clock.monotonic() >= fills_from_) {
      ports_.log.error("the disk is full, so that blobs that are missing here cannot be fetched; free space",
                       {{"disk", ports_.disk}});
    }
    fills_from_ = ports_.clock.monotonic() + full_disk_pause;
    break;
  }
  --filling_;
}

io::Task<Result<void>> Replicator::fill(oci::Digest digest) {
  {
    HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
    HANSA_CO_TRY(const bool named, view.named_anywhere(digest));
    if (!named) {
      missing_.settle(digest);
      co_return Result<void>{};
    }
  }
  HANSA_CO_CHECK(co_await ports_.fetch(digest));
  filled_bytes_ += missing_.settle(digest);
  ++filled_;
  co_return Result<void>{};
}

}  // namespace hansa::cluster
