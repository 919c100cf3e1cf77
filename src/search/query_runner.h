// QueryRunner answers one query from one state of the index, for one caller. It is the only place where entries and
// rows become results, and each method checks the caller's permission. See Session for the methods and their errors.
//
// Thread safety: not thread-safe. The methods block. The arguments of the constructor must outlive the object.
#pragma once

#include <string>
#include <vector>

#include "search/image_reader.h"
#include "search/index.h"
#include "search/read_set.h"
#include "search/search.h"

namespace hansa::search {

struct Caller {
  auth::Access access;
  accounts::Marks marks;
};

class QueryRunner {
 public:
  QueryRunner(const IndexView& index, const Caller& caller, ReadSetCache& read_sets, Budget& budget)
      : table_(*index.table),
        rows_(index.read->connection()),
        caller_(caller),
        read_sets_(read_sets),
        budget_(budget) {}

  Result<Page<Repository>> repositories(const RepositoryQuery& query);
  Result<Page<Image>> images(const ImageQuery& query);
  Result<Totals> totals();
  Result<Repository> repository(const std::string& name, const Detail& detail);
  Result<Image> image(const std::string& repository, const std::string& reference, const Detail& detail);
  Result<Page<Image>> related(const RelatedQuery& query);
  Result<std::vector<Referrer>> referrers(const std::string& repository, const std::string& digest);

 private:
  ReadSet readable() { return {caller_.access, read_sets_, budget_}; }
  Result<const RepositoryEntry*> find_readable(const std::string& name) const;
  Result<Repository> read_repository(const RepositoryEntry& entry, const Detail& detail);
  Result<Page<Image>> read_images(const ImageQuery& query, const ManifestSet* manifests);
  RowReader::Found collect_into(ManifestSet& manifests);

  const Table& table_;
  RowReader rows_;
  const Caller& caller_;
  ReadSetCache& read_sets_;
  Budget& budget_;
};

}  // namespace hansa::search
