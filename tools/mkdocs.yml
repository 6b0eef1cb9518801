# The settings of the manual's site. tools/make_site.py adds the folders, and the navigation from docs/README.md.
site_name: Torc
use_directory_urls: false # docs/backup.md becomes docs/backup.html, which also opens without a server
strict: true
hooks: [site_markdown.py, site_search.py]
extra_css: [torc.css]
extra:
  generator: false
theme:
  name: material
  custom_dir: site_theme
  font: false # the theme would fetch its fonts from the network
  features: [navigation.tabs]
