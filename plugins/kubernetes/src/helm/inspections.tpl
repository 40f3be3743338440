{{- /* The checks of the calls that inspections.rs does not list. copies.rs describes the signs within a placeholder. */ -}}

{{- /* The words of a text that have placeholders. One within the mark of a hash is not in the real hash. */ -}}
{{- define "formwork.words" }}
  {{- if <HAS_PLACEHOLDER> }}
    {{- range regexFindAll `\S+` (regexReplaceAll `FWMARK.*?FWEND` . "") -1 }}{{ if <HAS_PLACEHOLDER> }}{{ . }} {{ end }}{{ end }}
  {{- end }}
{{- end }}

{{- /* Ends the rendering if a text has a placeholder. The arguments are a function's name and that text. */ -}}
{{- define "formwork.report" }}
  {{- $words := include "formwork.words" (last .) }}
  {{- if and $words <IS_CHECKED> }}{{ print "<INSPECTS>" (first .) ":" (b64enc $words) ";" | fail }}{{ end }}
{{- end }}

{{- /* Gets a map, a function's name and its arguments. Those go into the map, and the text is the key of the last one. */ -}}
{{- define "formwork.check" }}
  {{- $key := "" }}
  {{- $words := "" }}
  {{- range $at, $argument := slice . 2 }}
    {{- $key = toString $at }}
    {{- $_ := set (first $) $key $argument }}
    {{- if typeIs "string" $argument }}
      {{- if ge (len $argument) 24 }}{{ $words = print $words (include "formwork.words" $argument) }}{{ end }}
    {{- else if not (eq (index $ 1) "dig" "eq" "get" "hasKey" "index" "len" "ne" "omit" "pick" "pluck" "printf" "unset") }}
      {{- /* Those read no text within a list or a map. */}}
      {{- $words = print $words (include "formwork.words" (toString $argument)) }}
    {{- end }}
  {{- end }}
  {{- if $words }}
    {{- if ne (include "formwork.isExact" (rest .)) "true" }}{{ include "formwork.report" (list (index . 1) $words) }}{{ end }}
  {{- end }}
  {{- $key }}
{{- end }}

{{- /* Whether a call treats a placeholder as it would treat any value of its shape. Gets the function's name and arguments. */ -}}
{{- define "formwork.isExact" }}
  {{- $name := first . }}
  {{- $first := toString (index . 1) }}
  {{- $last := toString (last .) }}
  {{- $isFirstFixed := not (include "formwork.words" $first) }}
  {{- /* A word cannot be part of a match of these characters, and neither can base64. */}}
  {{- $missesValues := and (regexMatch `^[\s,"'\\]+$` $first) (not (regexMatch `FormworkCopyY*X` $last)) }}
  {{- if eq $name "eq" "ne" }}
    {{- $fixed := ternary $first $last $isFirstFixed }}
    {{- $isYamlAndWord := and (contains ": " (print $first $last)) (regexMatch `^\S{0,20}$` $fixed) }}
    {{- and (eq (len .) 3) (or (eq $first $last) (not $fixed) $isYamlAndWord) }}
  {{- else if eq $name "deepEqual" }}
    {{- or (eq $first $last) (not (index . 1)) (not (last .)) }}
  {{- else if eq $name "dig" }}
    {{- /* Only its keys are read. The default and the map come last. */}}
    {{- not (include "formwork.words" (initial . | initial | join " ")) }}
  {{- else if eq $name "printf" }}
    {{- $readsValue := regexMatch `FormworkCopyY*[X0-9a-f]` $first }}
    {{- not (or $readsValue (regexMatch `%[^svqdtfg]` (regexReplaceAll `%%|%[\d.]*[df]|\[\d+\]` $first ""))) }}
  {{- else if eq $name "b64dec" }}
    {{- not (contains "FormworkCopy" $last) }}
  {{- else if eq $name "fromYaml" "fromYamlArray" "fromJson" "fromJsonArray" "mustFromJson" }}
    {{- not (regexMatch `(?m)(^|\A\s+)FormworkCopy` $last) }}
  {{- else if eq $name "trim" }}
    {{- not (regexMatch `^\s*FormworkCopyY*XW` $last) }}
  {{- else if eq $name "trimAll" "trimall" "trimPrefix" "trimSuffix" "hasPrefix" "hasSuffix" }}
    {{- $start := ternary "" (regexFind `^\W*\S*` $last) (hasSuffix "Suffix" $name) }}
    {{- $end := ternary "" (regexFind `\S*\W*$` $last) (hasSuffix "Prefix" $name) }}
    {{- $isSpace := and (not (trim $first)) (not (regexMatch `FormworkCopyY*XW` $start)) }}
    {{- and $isFirstFixed (or $missesValues $isSpace (not (include "formwork.words" (print $start " " $end)))) }}
  {{- else if eq $name "contains" }}
    {{- /* Charts ask this before `tpl`, and a looked-up value is never run as a template. */}}
    {{- or $missesValues (eq $first "{{") }}
  {{- else if eq $name "replace" "split" "splitList" "splitn" }}
    {{- or $missesValues (not (include "formwork.words" (print $first " " $last))) }}
  {{- else if eq $name "without" "mustWithout" }}
    {{- and (eq (len .) 3) (not $last) }}
  {{- end }}
{{- end }}

{{- /* Checks and calls a function in a string for `tpl`, whose arguments are not counted. Gets the same list as the check. */ -}}
{{- define "formwork.spread" }}
  {{- $_ := include "formwork.check" . }}
  {{- $call := index . 1 }}
  {{- range untilStep 2 (len .) 1 }}{{ $call = printf "%s (index .all %d)" $call . }}{{ end }}
  {{- $context := dict "all" . "Template" (dict "Name" "spread" "BasePath" "") }}
  {{- tpl (printf "{{ $_ := set (first .all) `result` (%s) }}" $call) $context }}result
{{- end }}
