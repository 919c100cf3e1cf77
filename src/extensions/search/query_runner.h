// QueryRunner answers one query from one state of the index, for one caller. It is the only place where entries and
// rows become results, and each method checks the caller's permission. See Session for the methods and their errors.
//
// Thread safety: not thread-safe. The methods block. The arguments of the constructor must outlive the object.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/catalog.h"
#include "extensions/search/image_reader.h"
#include "extensions/search/index.h"
#include "extensions/search/read_set.h"
#include "extensions/search/report_rows.h"
#include "extensions/search/search.h"

namespace hansa::search {

struct Caller {
  auth::Access access;
  accounts::Marks marks;
};

// These fail with ErrorCode::invalid if an argument of a query exceeds a limit of search.h.
Result<void> check_texts(std::initializer_list<std::string_view> texts);
Result<void> check_filter(const Filter& filter);

class QueryRunner {
 public:
  QueryRunner(const IndexView& index, catalog::Catalog& catalog, bool has_scans, const Caller& caller,
              ReadSetCache& read_sets, Budget& budget)
      : table_(*index.table),
        connection_(index.read->connection()),
        rows_(connection_),
        summary_(connection_),
        reports_(connection_),
        catalog_(catalog),
        scans_(has_scans ? &catalog : nullptr),
        caller_(caller),
        read_sets_(read_sets),
        budget_(budget) {}

  Result<Page<Repository>> repositories(const RepositoryQuery& query);
  Result<Page<Image>> images(const ImageQuery& query);
  Result<TaggedImages> tagged_images(const TaggedImageQuery& query);
  Result<Totals> totals();
  Result<Repository> repository(const std::string& name, const Detail& detail);
  Result<Image> image(const std::string& repository, const std::string& reference, const Detail& detail);
  Result<Page<Image>> related(const RelatedQuery& query);
  Result<std::vector<Referrer>> referrers(const std::string& repository, const std::string& digest);
  // These require that scanning is on. The first returns what Session::vulnerabilities() must read.
  Result<std::vector<scan::Content>> reports(const ManifestName& name);
  Result<AffectedImages> affected(const AffectedQuery& query);
  Result<Overview> overview(const OverviewQuery& query);
  Result<ExportPage> export_page(const ExportQuery& query);

 private:
  ReadSet readable() { return {caller_.access, read_sets_, budget_}; }
  Result<const RepositoryEntry*> find_readable(const std::string& name) const;
  Result<Repository> read_repository(const RepositoryEntry& entry, const Detail& detail);
  Result<Page<Image>> read_images(const ImageQuery& query, const ManifestSet* manifests);
  Result<std::vector<std::string>> described_with(const std::string& text, std::string_view name_prefix);
  // Notes an omission if a readable repository, or the one named, may match in a part that its entry lacks.
  void note_truncated_entries(ReadSet& read_set, const std::string& only = {});
  RowReader::Found collect_into(ManifestSet& manifests);
  Result<void> check_sort(Sort sort) const;
  Result<void> add_scans(Image& image, const Detail& detail);
  // Returns the readable repositories that `filter` selects, in the order of their names.
  Result<std::vector<const RepositoryEntry*>> repositories_for(const FindingFilter& filter);

  const Table& table_;
  meta::sqlite::Connection& connection_;
  RowReader rows_;
  SummaryRows summary_;
  ReportRows reports_;
  catalog::Catalog& catalog_;
  catalog::Catalog* const scans_;  // Null if scanning is off.
  const Caller& caller_;
  ReadSetCache& read_sets_;
  Budget& budget_;
};

}  // namespace hansa::search
