{{- /*
The placeholder of `lookup`, and of the functions that would hide the placeholder of a looked-up value. Those print a mark with
their argument, from which copies.rs computes the result.
*/ -}}

{{- /* As for `values`, the result goes into the first argument, and the text is its key there. A call without an
answer includes a missing template, since after `fail` Helm would name only the outermost one. */ -}}
{{- define "formwork.lookup" }}
  {{- $address := rest . | toStrings | join "\n" | b64enc }}
  {{- include "formwork.report" (list "lookup" (b64dec $address)) }}
  {{- $found := dict }}
  {{- if false }}<ANSWERS>
  {{- else if <IS_OPEN> }}{{ include (print "<UNANSWERED>" $address ";") . }}
  {{- end }}
  {{- $_ := set (first .) "found" $found }}found
{{- end }}

{{- /* The arguments are the name in the mark, the function's argument, and its real result. */ -}}
{{- define "formwork.deferred" }}
  {{- if include "formwork.words" (index . 1) }}FormworkCopy{{ first . }}{{ index . 1 | b64enc }}FWEND{{ else }}{{ last . }}{{ end }}
{{- end }}
{{- define "formwork.sha256sum" }}{{ include "formwork.deferred" (list "Sha256" (first .) (sha256sum (first .))) }}{{ end }}
{{- define "formwork.sha1sum" }}{{ include "formwork.deferred" (list "Sha1" (first .) (sha1sum (first .))) }}{{ end }}
{{- define "formwork.urlquery" }}
  {{- range . }}{{ include "formwork.deferred" (list "Query" (toString .) (urlquery .)) }}{{ end }}
{{- end }}
{{- define "formwork.trunc" }}
  {{- /* A mark has the shape of a word. */}}
  {{- if include "formwork.words" (last .) }}
    {{- if regexMatch `[\s,"'\\]` (last .) }}{{ include "formwork.report" (list "trunc" (last .)) }}{{ end }}
  {{- end }}
  {{- include "formwork.deferred" (list "Trunc" (print (first .) ":" (last .)) (trunc (first .) (last .))) }}
{{- end }}
{{- define "formwork.fail" }}{{ end }}

