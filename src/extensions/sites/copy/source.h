// The client and the server side of the requests in which one site reads the items of another. The answering site keeps
// no state in memory, only a stored count of its answers (Serials in pairing.h), so any of its nodes can answer.
//
// Thread safety: use a Source and a Scan on one executor. All arguments must outlive the tasks, which fail like Link
// and catalog::Catalog.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "catalog/jobs/feed_consumer.h"
#include "extensions/sites/links.h"
#include "extensions/sites/state/items.h"

namespace hansa::sites {

inline constexpr std::size_t items_per_page = 500;
inline constexpr std::size_t max_page_bytes = 1 * MiB;  // Of the values in a page of a scan. The last may exceed it.

// One of four questions, each with its own fields.
struct Question {
  std::string term = {};                       // If it is set, only the primary of this term may answer.
  std::optional<std::uint64_t> received = {};  // Set by a standby that will store the answer. See Serials.
  // "changes": which items were written after this commit?
  jobs::FeedCursor cursor = {};
  // "differences": which items in a range of keys do not have these hashes? `until` is inclusive, or empty for the end.
  Shared kind = Shared::no;
  std::string after = {};
  std::string until = {};
  std::map<std::string, std::string> hashes = {};
  // "gone": which of these does the repository's history (Shared::purge) or the repository itself no longer have?
  // "purged": which digests above these were purged from the repository? See catalog::logged_purges().
  std::string repository = {};
  std::vector<oci::Digest> digests = {};
};

struct Page {
  std::vector<Item> items = {};
  std::uint64_t serial = 0;
  // For "changes".
  jobs::FeedCursor cursor = {};
  bool needs_scan = false;  // The changes before `cursor` are unknown.
  // True if all changes from before the request have been sent, and no access record in `items` is newer than `cursor`.
  bool is_complete = false;
  std::string switch_id = {};
  std::string until = {};  // For "differences": the last key that the page covers, or empty for the end of the kind.
  // For "gone" and "purged". The answer to "purged" is sorted, and the last one has fewer than items_per_page.
  std::vector<oci::Digest> digests = {};
};

// Answers a request of `site`. If the request names a term, fails with ErrorCode::wrong_state unless this site is the
// primary of that term and still has all changes that the standby has received.
// REQUIRES: the view has passed a barrier since the request arrived.
io::Task<Result<Page>> answer_question(const Ports& ports, std::string site, std::string verb, Question question);

// The site that this one asks.
struct Source {
  Link link;
  std::string term = {};  // These two go into each Question.
  std::optional<std::uint64_t> received = {};

  io::Task<Result<Page>> ask(const char* verb, Question question);
  // Returns all pages of the answer to "purged".
  io::Task<Result<std::set<oci::Digest>>> ask_purged(oci::RepositoryName name);
};

// Compares all items of this site with those of a source, beginning with access.
class Scan {
 public:
  // Returns the source's items of the next page that differ. An error leaves the position unchanged.
  io::Task<Result<std::vector<Item>>> next(Source& source);
  bool done() const { return catalog::prefix_of(kind_).empty(); }
  std::uint64_t compared() const { return compared_; }  // An estimate, for the progress.

 private:
  Shared kind_ = Shared::revocation;
  std::string after_;
  std::uint64_t compared_ = 0;
};

void for_fields(Is<Question> auto& question, auto field) {
  field.sparse("term", question.term);
  field.sparse("received", question.received);
  field.sparse("revision", question.cursor.revision);
  field.sparse("operation", question.cursor.operation);
  field.sparse("kind", question.kind, Shared::no);
  field.sparse("after", question.after);
  field.sparse("until", question.until);
  field.sparse("hashes", question.hashes);
  field.sparse("repository", question.repository);
  field.sparse("digests", question.digests);
}

void for_fields(Is<Page> auto& page, auto field) {
  field("items", page.items);
  field.sparse("serial", page.serial);
  field.sparse("revision", page.cursor.revision);
  field.sparse("operation", page.cursor.operation);
  field.sparse("needsScan", page.needs_scan);
  field.sparse("complete", page.is_complete);
  field.sparse("switch", page.switch_id);
  field.sparse("until", page.until);
  field.sparse("digests", page.digests);
}

}  // namespace hansa::sites
