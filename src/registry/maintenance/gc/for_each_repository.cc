#include "registry/maintenance/gc/for_each_repository.h"

#include <string>

namespace hansa::maintenance {
namespace {

constexpr std::size_t repository_page = 100;  // Names that are read at a time.

}  // namespace

io::Task<Result<void>> for_each_repository(catalog::Catalog& catalog, RepositoryVisitor visit) {
  std::string after;
  while (true) {
    catalog::NamePage page;
    {
      HANSA_CO_TRY(auto view, catalog.snapshot());
      HANSA_CO_TRY(page, view.all_repositories(after, repository_page));
    }
    for (const auto& text : page.names) {
      HANSA_CO_TRY(auto name, oci::RepositoryName::parse(text));
      HANSA_CO_CHECK(co_await visit(std::move(name)));
    }
    if (!page.more || page.names.empty()) co_return Result<void>{};
    after = page.names.back();
  }
}

}  // namespace hansa::maintenance
