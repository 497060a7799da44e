"""A stock `ModelViewSet` of Django REST Framework. Run as a script, it creates its table."""

# ruff: noqa: E402  # Django must be set up before a model or a view is imported
from django.conf import settings
from django.core.wsgi import get_wsgi_application

settings.configure(
    SECRET_KEY="local-test",
    ALLOWED_HOSTS=["127.0.0.1"],
    ROOT_URLCONF=__name__,
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "rest_framework"],
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "CONN_MAX_AGE": 60}},
)
application = get_wsgi_application()

from django.db import connection, models
from rest_framework import routers, serializers, viewsets


class Note(models.Model):
    title = models.CharField(max_length=100)
    body = models.TextField(blank=True)

    class Meta:
        app_label = "notes"


class NoteSerializer(serializers.ModelSerializer):
    class Meta:
        model, fields = Note, "__all__"


class Notes(viewsets.ModelViewSet):
    queryset, serializer_class = Note.objects.all(), NoteSerializer


router = routers.SimpleRouter()
router.register("notes", Notes)
urlpatterns = router.urls

if __name__ == "__main__":
    with connection.schema_editor() as editor:
        editor.create_model(Note)
