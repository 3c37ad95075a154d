"""Usage: seed.py PASSWORD STORIES. Creates the database, the editor and the pages."""
import os
import sys

import django
from django.core.management import call_command

os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.setup()
call_command("migrate")
call_command("collectstatic", interactive=False)

from django.contrib.auth.models import User
from django.contrib.flatpages.models import FlatPage

User.objects.create_superuser("editor", password=sys.argv[1])
# The editors change the first page.
pages = [("/notes/", "Notes"), ("/", "Drill site")]
pages += [(f"/story-{n}/", f"Story number {n}") for n in range(1, int(sys.argv[2]) + 1)]
for url, title in pages:
    FlatPage.objects.create(url=url, title=title, content="Some text. " * 100).sites.add(1)
